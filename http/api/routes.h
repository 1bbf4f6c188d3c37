/* routes: the table of the node's HTTP routes, each with its handler and its description for the API
 * documentation in docs/reference. */
#ifndef QUORATE_HTTP_API_ROUTES_H
#define QUORATE_HTTP_API_ROUTES_H

#include "http/server/http.h"

/* The handlers of the HTTP routes. CTX is the struct api. */
typedef void api_handler(void *ctx, struct http_request *r);

api_handler sql_api_execute, sql_api_query, sql_api_request, analyze_api_handle;
api_handler hrana_api_version, hrana_api_pipeline, hrana_api_cursor, hrana_api_protobuf;
api_handler call_api_call, call_api_rules, call_api_rule, call_api_changes, call_api_audit;
api_handler procedure_api_list, procedure_api_show, deploy_api_handle;
api_handler follow_api_table, follow_api_keys, follow_api_log, follow_api_queue;
api_handler forget_api_forget, kv_api_handle, blob_api_handle, blob_api_list, writer_api_watch;
api_handler ready_api_readyz, health_api_healthz, status_api_status, status_api_events, status_api_metrics;
api_handler status_api_vars, file_status_handle, licences_handle, ui_api_handle, ui_api_account;
api_handler cluster_api_list, cluster_api_change, cluster_api_transfer, cluster_api_leader,
    cluster_api_remove, members_api_nodes, members_api_leader, members_api_overview;
api_handler dump_api_backup, load_api_load, load_api_boot, verify_api_handle, vacuum_api_handle,
    compact_api_snapshot, compact_api_reap, compact_api_wipe, key_api_rotate, writes_api_end;
api_handler faults_api_list, faults_api_inject;
api_handler snapshot_api_collection, snapshot_api_manifest, snapshot_api_chunk;

/* Returns the routes for struct http_server_config, whose ctx must be the struct api. Each route names the
 * permissions that it needs. */
const struct http_route *api_routes(unsigned *ret_count);

struct route_parameter {
    const char *name, *help; /* a query parameter's name, and its description in Markdown */
};

/* Returns the query parameters of all routes. */
const struct route_parameter *api_parameters(unsigned *ret_count);

#endif
