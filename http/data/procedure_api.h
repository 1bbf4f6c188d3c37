/* procedure_api: lists and shows stored procedures (storage/stores/procedures.h), their versions, and the
 * scheduled jobs that call them. The module deploy_api changes procedures, and shares the declarations
 * below. */
#ifndef QUORATE_HTTP_DATA_PROCEDURE_API_H
#define QUORATE_HTTP_DATA_PROCEDURE_API_H

#include "base/json.h"
#include "http/server/http.h"
#include "storage/command/result.h"
#include "storage/stores/procedures.h"
#include "stores/job_times.h"

/* SQL expressions that give a stored procedure's ETag, without the quotes, and its version. The query must
 * give the table of procedures the alias p. The version is NULL if the procedure was changed directly in SQL.
 * The version and PROCEDURE_API_JOBS need the tables that storage/stores/job.sql adds. */
#define PROCEDURE_API_ETAG "content_id(quote(p.parameters) || p.body)"
#define PROCEDURE_API_VERSION                                                                                \
    "(SELECT iif(v.body = p.body AND v.parameters IS p.parameters, v.version, NULL)"                         \
    " FROM stored_procedure_versions v WHERE v.name = p.name ORDER BY v.version DESC LIMIT 1)"
/* This query lists the scheduled jobs. Unlike CALL job.list, it needs only the permission to read tables. */
#define PROCEDURE_API_JOBS                                                                                   \
    "SELECT j.name, iif(t.name IS NULL, every, NULL) AS every, ran_at, error, at, cron,"                     \
    " ifnull(next_at, ran_at + ms(every)) AS next_at"                                                        \
    " FROM stored_jobs j LEFT JOIN stored_job_times t ON " JOB_TIMES_JOIN

/* Reads a stored procedure's name from the URL path of the request R. Errors: Q_INVALID. */
[[nodiscard]] int procedure_api_read_name(struct http_request *r, char ret_name[PROCEDURES_NAME_MAX + 1],
                                          struct error *e);
/* Reads one row of the SQL result ITEM at the cursor ROW, and adds its columns to J's open JSON object. */
void procedure_api_put_row(struct json *j, const struct result_sql *item, struct cursor *row);

#endif
