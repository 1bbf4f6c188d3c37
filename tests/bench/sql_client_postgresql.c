/* libpq, with prepared statements. */
#include <inttypes.h>
#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/bench/sql_client.h"

struct postgresql {
    PGconn *connection;
    bool is_prepared[SQL_STATEMENTS_MAX];
};

static void *connect_postgresql(const char *address)
{
    struct postgresql *p = calloc(1, sizeof *p);

    if (p == NULL || PQstatus(p->connection = PQconnectdb(address)) != CONNECTION_OK) {
        sql_die("%s", p != NULL ? PQerrorMessage(p->connection) : "out of memory");
    }
    return p;
}

static enum sql_end run_postgresql(void *connection, const struct sql_statement *statement,
                                   const int64_t *values, int64_t *ret_value)
{
    struct postgresql *p = connection;
    char name[16], text[SQL_VALUES_MAX][24];
    const char *texts[SQL_VALUES_MAX];

    snprintf(name, sizeof name, "s%u", statement->number);
    if (!p->is_prepared[statement->number]) {
        PQclear(PQprepare(p->connection, name, statement->sql, 0, NULL));
        p->is_prepared[statement->number] = true;
    }
    for (unsigned i = 0; i < statement->values; i++) {
        snprintf(text[i], sizeof text[i], "%" PRId64, values[i]);
        texts[i] = text[i];
    }
    PGresult *result = PQexecPrepared(p->connection, name, (int)statement->values, texts, NULL, NULL, 0);
    if (PQresultStatus(result) != PGRES_COMMAND_OK && PQresultStatus(result) != PGRES_TUPLES_OK) {
        sql_die("%s: %s", statement->sql, PQerrorMessage(p->connection));
    }
    *ret_value = PQntuples(result) > 0 ? strtoll(PQgetvalue(result, 0, 0), NULL, 10) : 0;
    PQclear(result);
    return SQL_DONE;
}

const struct sql_client postgresql_client = {connect_postgresql, run_postgresql};
