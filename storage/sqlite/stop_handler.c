#include "storage/sqlite/stop_handler.h"

void sqlite3_stop_handler(bool (*must_stop)(void *ctx), void *ctx); /* added by the patch */

void stop_handler_set(bool (*must_stop)(void *ctx), void *ctx)
{
    sqlite3_stop_handler(must_stop, ctx);
}
