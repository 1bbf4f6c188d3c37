/* intercept: the functions of the C library that the preloaded library replaces; intercept.c lists them. */
#ifndef QUORATE_CLIENTS_FILE_INTERCEPT_H
#define QUORATE_CLIENTS_FILE_INTERCEPT_H

/* Switches the replacements on. Call it from a constructor, after process_settings(). */
[[gnu::visibility("hidden")]] void intercept_start(void);

#endif
