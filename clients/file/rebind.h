/* rebind: makes a plug-in that was loaded with RTLD_DEEPBIND, as PHP loads its extensions, open files through
 * intercept.c. The loader binds such a plug-in and its libraries directly to the C library, so they would
 * copy a link's text. Only the functions that open and examine files are bound again. Any thread. */
#ifndef QUORATE_CLIENTS_FILE_REBIND_H
#define QUORATE_CLIENTS_FILE_REBIND_H

/* Rebinds HANDLE, which dlopen() has just loaded for the first time, and the libraries that it has brought.
 */
void rebind_plug_in(void *handle);

#endif
