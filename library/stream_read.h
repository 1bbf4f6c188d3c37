/* stream_read: runs a request of a stream on the calling thread, if it is one query outside of a transaction,
 * or only describes a statement.
 *
 * Threads: any but the loop. */
#ifndef QUORATE_LIBRARY_STREAM_READ_H
#define QUORATE_LIBRARY_STREAM_READ_H

#include "library/stream_call.h"

/* As stream_call_run(), but the reply may have only the first rows. STREAM does not change. Returns
 * CALL_DECLINED for any other request, and as call_read() does; the caller then uses stream_call_run(). */
[[nodiscard]] int stream_read_run(struct quorate *node, const struct stream *stream,
                                  const struct stream_call_order *order, struct stream_reply *ret_reply,
                                  struct error *e);

#endif
