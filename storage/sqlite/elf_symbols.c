#include "storage/sqlite/elf_symbols.h"

#include <link.h>
#include <string.h>
#include <unistd.h>

enum { PREFIX_MAX = 64 };

struct table {
    int fd;
    uint64_t at, end; /* offsets of the next symbol, and behind the last */
    uint64_t names;   /* offset of their names */
};

static bool read_at(int fd, void *p, size_t n, uint64_t offset)
{
    return pread(fd, p, n, (off_t)offset) == (ssize_t)n;
}

/* A file without headers of sections gives an empty table. */
static bool find_table(int fd, struct table *ret_table)
{
    ElfW(Ehdr) header;
    ElfW(Shdr) section, names;
    bool ok = read_at(fd, &header, sizeof header, 0);

    *ret_table = (struct table){.fd = fd};
    for (unsigned i = 0; ok && i < header.e_shnum; i++) {
        ok = read_at(fd, &section, sizeof section, header.e_shoff + i * sizeof section);
        if (ok && section.sh_type == SHT_DYNSYM) {
            ok = read_at(fd, &names, sizeof names, header.e_shoff + section.sh_link * sizeof names);
            *ret_table = (struct table){fd, section.sh_offset, section.sh_offset + section.sh_size,
                                        ok ? names.sh_offset : 0};
        }
    }
    return ok;
}

static bool read_symbol(const struct table *t, ElfW(Sym) * ret_symbol)
{
    return t->at < t->end && read_at(t->fd, ret_symbol, sizeof *ret_symbol, t->at);
}

bool elf_symbols_protect(int fd)
{
    struct table t;
    ElfW(Sym) symbol;
    bool ok = find_table(fd, &t);

    for (; ok && read_symbol(&t, &symbol); t.at += sizeof symbol) {
        if (symbol.st_shndx != SHN_UNDEF && ELF64_ST_BIND(symbol.st_info) == STB_GLOBAL) {
            symbol.st_other |= STV_PROTECTED;
            ok = pwrite(fd, &symbol, sizeof symbol, (off_t)t.at) == (ssize_t)sizeof symbol;
        }
    }
    return ok && t.at >= t.end;
}

bool elf_symbols_import(int fd, const char *prefix)
{
    size_t n = strnlen(prefix, PREFIX_MAX);
    char name[PREFIX_MAX];
    struct table t;
    ElfW(Sym) symbol;

    for (bool ok = find_table(fd, &t); ok && read_symbol(&t, &symbol); t.at += sizeof symbol) {
        if (symbol.st_shndx == SHN_UNDEF && read_at(fd, name, n, t.names + symbol.st_name) &&
            memcmp(name, prefix, n) == 0) {
            return true;
        }
    }
    return false;
}
