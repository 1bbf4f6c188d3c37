/* stop_handler: cancels a statement in places where SQLite calls no progress handler: between two terms of an
 * expression, inside a function with many large arguments, in a search of FTS5, and while it compiles a very
 * long text. Only the built-in SQLite has these checks (cmake/sqlite_patches/stop_handler.patch).
 *
 * The statement fails, usually with SQLITE_INTERRUPT. The caller knows that it has asked for that, and must
 * not use the statement's result. The count of instructions does not change.
 *
 * Threads: each has a handler of its own, and none at first. */
#ifndef QUORATE_STORAGE_SQLITE_STOP_HANDLER_H
#define QUORATE_STORAGE_SQLITE_STOP_HANDLER_H

/* Once MUST_STOP has returned true, this thread's statements are cancelled until the next call. The progress
 * handler of their connection must cancel them, too. NULL removes the handler. */
void stop_handler_set(bool (*must_stop)(void *ctx), void *ctx);

#endif
