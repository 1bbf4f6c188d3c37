/* elf_symbols: reads and changes the dynamic symbols in the file of a shared library.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_SQLITE_ELF_SYMBOLS_H
#define QUORATE_STORAGE_SQLITE_ELF_SYMBOLS_H

/* Makes the symbols that the library in FD defines protected, as the linker's -Bsymbolic would. Returns false
 * if the file cannot be read or written. */
bool elf_symbols_protect(int fd);
/* True if the library in FD needs a symbol whose name begins with PREFIX, which has at most 63 bytes. */
bool elf_symbols_import(int fd, const char *prefix);

#endif
