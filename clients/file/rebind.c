#include "clients/file/rebind.h"

#include <dlfcn.h>
#include <link.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/object.h"

/* In the order of strcmp(). */
static const char *const names[] = {
    "__fxstat",   "__fxstat64", "__fxstatat", "__fxstatat64", "__lxstat",
    "__lxstat64", "__open64_2", "__open_2",   "__openat64_2", "__openat_2",
    "__xstat",    "__xstat64",  "close",      "fileno",       "fileno_unlocked",
    "flock",      "fopen",      "fopen64",    "freopen",      "freopen64",
    "fstat",      "fstat64",    "fstatat",    "fstatat64",    "fts64_read",
    "fts_read",   "ftw",        "ftw64",      "link",         "linkat",
    "lstat",      "lstat64",    "nftw",       "nftw64",       "open",
    "open64",     "openat",     "openat64",   "pread",        "pread64",
    "stat",       "stat64",     "statx"};

enum { NAMES = sizeof names / sizeof *names };

struct rebinding {
    const struct link_map *first;
    bool has_begun;
    void *function[NAMES]; /* what the program itself calls for each of NAMES */
};

/* A loaded object. The loader has made the pages from PROTECTED to PROTECTED_END read-only. */
struct object {
    uintptr_t base, protected, protected_end;
    const Elf64_Dyn *dynamic;
};

static void *pointer_to(uintptr_t address)
{
    return (void *)address; /* NOLINT(performance-no-int-to-ptr): ELF gives addresses as numbers */
}

static uintptr_t page_of(uintptr_t address)
{
    return address & ~((uintptr_t)getpagesize() - 1);
}

/* Returns the value of TAG in the dynamic section, or 0. The loader has made its addresses absolute. */
static uintptr_t find_tag(const struct object *o, Elf64_Sxword tag)
{
    const Elf64_Dyn *d = o->dynamic;

    while (d->d_tag != DT_NULL && d->d_tag != tag) {
        d++;
    }
    return d->d_tag == tag ? d->d_un.d_val : 0;
}

static int compare_name(const void *name, const void *entry)
{
    return strcmp(name, *(const char *const *)entry);
}

static void store(const struct object *o, uintptr_t slot, void *function)
{
    bool is_protected = slot >= o->protected && slot < o->protected_end;

    if (is_protected && mprotect(pointer_to(page_of(slot)), 1, PROT_READ | PROT_WRITE) != 0) {
        return;
    }
    *(void **)pointer_to(slot) = function;
    if (is_protected) {
        mprotect(pointer_to(page_of(slot)), 1, PROT_READ);
    }
}

static bool is_slot(const Elf64_Rela *r)
{
    uint64_t type = ELF64_R_TYPE(r->r_info);

    /* The two machines have no relocation type in common. */
    return type == R_X86_64_JUMP_SLOT || type == R_X86_64_GLOB_DAT || type == R_AARCH64_JUMP_SLOT ||
           type == R_AARCH64_GLOB_DAT;
}

static void rebind_table(const struct rebinding *b, const struct object *o, Elf64_Sxword table,
                         Elf64_Sxword bytes)
{
    const Elf64_Rela *relocations = pointer_to(find_tag(o, table));
    const Elf64_Sym *symbols = pointer_to(find_tag(o, DT_SYMTAB));
    const char *strings = pointer_to(find_tag(o, DT_STRTAB));
    size_t count = find_tag(o, bytes) / sizeof *relocations;

    for (size_t i = 0; i < count; i++) {
        const Elf64_Sym *symbol = &symbols[ELF64_R_SYM(relocations[i].r_info)];

        if (!is_slot(&relocations[i]) || symbol->st_shndx != SHN_UNDEF) {
            continue;
        }
        const char *const *name = (const char *const *)bsearch(strings + symbol->st_name, (const void *)names,
                                                               NAMES, sizeof *names, compare_name);
        if (name != NULL) {
            store(o, o->base + relocations[i].r_offset, b->function[name - names]);
        }
    }
}

static int rebind_object(struct dl_phdr_info *info, UNUSED size_t size, void *ctx)
{
    struct rebinding *b = ctx;
    struct object o = {.base = info->dlpi_addr};

    for (const Elf64_Phdr *p = info->dlpi_phdr; p < info->dlpi_phdr + info->dlpi_phnum; p++) {
        if (p->p_type == PT_DYNAMIC) {
            o.dynamic = pointer_to(o.base + p->p_vaddr);
        } else if (p->p_type == PT_GNU_RELRO) {
            o.protected = page_of(o.base + p->p_vaddr);
            o.protected_end = page_of(o.base + p->p_vaddr + p->p_memsz);
        }
    }
    b->has_begun = b->has_begun || o.dynamic == b->first->l_ld;
    /* The loader leaves a read-only dynamic section, such as the kernel's, with relative addresses. */
    if (b->has_begun && o.dynamic != NULL && find_tag(&o, DT_SYMTAB) >= o.base) {
        rebind_table(b, &o, DT_JMPREL, DT_PLTRELSZ);
        rebind_table(b, &o, DT_RELA, DT_RELASZ);
    }
    return 0;
}

void rebind_plug_in(void *handle)
{
    struct rebinding b = {};

    for (size_t i = 0; i < NAMES; i++) {
        b.function[i] = dlsym(RTLD_DEFAULT, names[i]);
    }
    if (dlinfo(handle, RTLD_DI_LINKMAP, (void *)&b.first) == 0) {
        dl_iterate_phdr(rebind_object, &b);
    }
}
