#include "tests/lib/sim_fiber.h"

#include <assert.h>
#include <link.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <ucontext.h>

#include "tests/lib/sched.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/common_interface_defs.h>
#define BEFORE_SWITCH __sanitizer_start_switch_fiber
#define AFTER_SWITCH  __sanitizer_finish_switch_fiber
#else
#define BEFORE_SWITCH(fake_stack, bottom, size) ((void)(fake_stack))
#define AFTER_SWITCH(fake_stack, bottom, size)  ((void)(fake_stack))
#endif

enum { STACK_BYTES = 8 * 1024 * 1024, GUARD_BYTES = 64 * 1024 };

struct sim_fiber {
    ucontext_t own, caller;
    void (*run)(void *ctx); /* NULL once it has returned */
    void *ctx;
    const void *caller_stack;
    size_t caller_stack_bytes;
    struct sim_fiber *next_idle;
    uint8_t *stack;
    uint8_t locals[]; /* the thread-local variables of the side that does not run */
};

static struct sim_fiber *idle;    /* they are reused, because a new stack is expensive */
static struct sim_fiber *resumed; /* makecontext() passes no pointer */
static struct {
    uint8_t *p;
    size_t n;
} locals;

/* The first object is the program. */
static int find_locals(struct dl_phdr_info *info, size_t size, void *ctx)
{
    for (unsigned i = 0; i < info->dlpi_phnum; i++) {
        if (info->dlpi_phdr[i].p_type == PT_TLS) {
            locals.p = info->dlpi_tls_data;
            locals.n = info->dlpi_phdr[i].p_memsz;
        }
    }
    return 1;
}

static void swap_locals(struct sim_fiber *f)
{
    for (size_t i = 0; i < locals.n; i++) {
        uint8_t own = f->locals[i];

        f->locals[i] = locals.p[i];
        locals.p[i] = own;
    }
}

/* swapcontext() would make AddressSanitizer print a warning. */
static void switch_context(ucontext_t *from, const ucontext_t *to)
{
    volatile bool is_back = false;

    getcontext(from);
    if (!is_back) {
        is_back = true;
        setcontext(to);
    }
}

void sim_fiber_yield(struct sim_fiber *f)
{
    void *fake_stack = NULL;

    BEFORE_SWITCH(&fake_stack, f->caller_stack, f->caller_stack_bytes);
    switch_context(&f->own, &f->caller);
    AFTER_SWITCH(fake_stack, &f->caller_stack, &f->caller_stack_bytes);
}

static void run_functions(void)
{
    struct sim_fiber *f = resumed;

    AFTER_SWITCH(NULL, &f->caller_stack, &f->caller_stack_bytes);
    for (;;) {
        f->run(f->ctx);
        f->run = NULL;
        sim_fiber_yield(f);
    }
}

static void give_stack(struct sim_fiber *f)
{
    f->stack =
        mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (f->stack == MAP_FAILED || mprotect(f->stack, GUARD_BYTES, PROT_NONE) != 0) {
        abort();
    }
    f->own.uc_stack = (stack_t){.ss_sp = f->stack, .ss_size = STACK_BYTES};
    makecontext(&f->own, run_functions, 0);
}

static void add_idle(void)
{
    dl_iterate_phdr(find_locals, NULL);
    idle = sim_alloc(sizeof *idle + locals.n);
    getcontext(&idle->own);
    give_stack(idle);
}

struct sim_fiber *sim_fiber_new(void (*run)(void *ctx), void *ctx)
{
    if (idle == NULL) {
        add_idle();
    }
    struct sim_fiber *f = idle;
    idle = f->next_idle;
    f->run = run;
    f->ctx = ctx;
    if (locals.n > 0) {
        memcpy(f->locals, locals.p, locals.n);
    }
    return f;
}

bool sim_fiber_resume(struct sim_fiber *f)
{
    void *fake_stack = NULL;

    assert(resumed == NULL);
    resumed = f;
    swap_locals(f);
    BEFORE_SWITCH(&fake_stack, f->stack, STACK_BYTES);
    switch_context(&f->caller, &f->own);
    AFTER_SWITCH(fake_stack, NULL, NULL);
    swap_locals(f);
    resumed = NULL;
    if (f->run != NULL) {
        return false;
    }
    f->next_idle = idle;
    idle = f;
    return true;
}
