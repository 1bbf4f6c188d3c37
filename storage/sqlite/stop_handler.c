#include "storage/sqlite/stop_handler.h"

#include "base/object.h"

void sqlite3_stop_handler(bool (*must_stop)(void *ctx), void *ctx); /* added by the patch */

void stop_handler_set(UNUSED bool (*must_stop)(void *ctx), UNUSED void *ctx)
{
#ifdef QUORATE_PINNED_SQLITE
    sqlite3_stop_handler(must_stop, ctx);
#endif
}
