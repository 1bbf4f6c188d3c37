#include "base/stack.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/mman.h>
#include <time.h>

enum { GUARD_BYTES = 64 * 1024, CACHE_LINE_BYTES = 64 };

struct stack {
    alignas(CACHE_LINE_BYTES) atomic_bool is_used;
    char *low; /* NULL until the first use; never unmapped */

    /* These belong to the call that uses the stack. */
    void *caller_top; /* the caller's stack is free below this address */
    sigset_t caller_mask;
    long tick_ns; /* the coarse clock when signals were last handled */
};

static struct stack stacks[STACKS_MAX];
static thread_local struct stack *current; /* NULL outside of stack_call() */

/* Stores the stack pointer in *RET_TOP, and calls FUNCTION with the stack pointer at TOP. swapcontext() can
 * do that, too, but makes AddressSanitizer print a warning in each program that uses the library. */
[[gnu::visibility("hidden")]] void stack_switch(void *arg, void (*function)(void *arg), void *top,
                                                void **ret_top);
__asm__(".pushsection .text\n"
        ".balign 16\n"
        ".globl stack_switch\n"
        ".hidden stack_switch\n"
        ".type stack_switch, %function\n"
        "stack_switch:\n"
        ".cfi_startproc\n"
#if defined __x86_64__
        "push %rbp\n"
        ".cfi_def_cfa_offset 16\n"
        ".cfi_offset %rbp, -16\n"
        "mov %rsp, %rbp\n"
        ".cfi_def_cfa_register %rbp\n"
        "mov %rsp, (%rcx)\n"
        "mov %rdx, %rsp\n"
        "call *%rsi\n"
        "leave\n"
        ".cfi_def_cfa %rsp, 8\n"
#elif defined __aarch64__
        "stp x29, x30, [sp, -16]!\n"
        ".cfi_def_cfa_offset 16\n"
        ".cfi_offset x29, -16\n"
        ".cfi_offset x30, -8\n"
        "mov x29, sp\n"
        ".cfi_def_cfa_register x29\n"
        "str x29, [x3]\n"
        "mov sp, x2\n"
        "blr x1\n"
        "mov sp, x29\n"
        "ldp x29, x30, [sp], 16\n"
        ".cfi_restore x29\n"
        ".cfi_restore x30\n"
        ".cfi_def_cfa sp, 0\n"
#else
#error "Quorate runs on x86-64 and arm64"
#endif
        "ret\n"
        ".cfi_endproc\n"
        ".size stack_switch, . - stack_switch\n"
        ".popsection\n");

size_t stack_left(void)
{
    static thread_local uintptr_t low, high;
    uintptr_t here = (uintptr_t)__builtin_frame_address(0);
    pthread_attr_t attributes;
    void *stack = NULL;
    size_t bytes = 0;

    if (current != nullptr) {
        return here - (uintptr_t)current->low;
    }
    if (high == 0 && pthread_getattr_np(pthread_self(), &attributes) == 0) {
        pthread_attr_getstack(&attributes, &stack, &bytes);
        pthread_attr_destroy(&attributes);
        low = (uintptr_t)stack;
        high = low + bytes;
    }
    return here < high && here > low ? here - low : 0;
}

/* ---- signals ---- */

static long tick_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return now.tv_nsec;
}

/* The signals of a failing instruction cannot wait: the kernel would end the process without their handler.
 */
static void block_signals(struct stack *s)
{
    static const int failures[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS};
    sigset_t others;

    sigfillset(&others);
    for (size_t i = 0; i < sizeof failures / sizeof failures[0]; i++) {
        sigdelset(&others, failures[i]);
    }
    pthread_sigmask(SIG_BLOCK, &others, &s->caller_mask);
    s->tick_ns = tick_ns();
}

static void handle_signals(void *arg)
{
    struct stack *s = arg;

    pthread_sigmask(SIG_SETMASK, &s->caller_mask, nullptr);
    block_signals(s);
}

void stack_handle_signals(void)
{
    struct stack *s = current;
    void *top;

    if (s != nullptr && s->tick_ns != tick_ns()) {
        stack_switch(s, handle_signals, s->caller_top, &top);
    }
}

/* ---- calls ---- */

static bool map(struct stack *s)
{
    char *guard = mmap(nullptr, GUARD_BYTES + THREAD_STACK_BYTES, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);

    if (guard != MAP_FAILED && mprotect(guard, GUARD_BYTES, PROT_NONE) != 0) {
        munmap(guard, GUARD_BYTES + THREAD_STACK_BYTES);
    } else if (guard != MAP_FAILED) {
        s->low = guard + GUARD_BYTES;
    }
    return s->low != nullptr;
}

/* Tries this thread's last stack first, which is probably in its cache. */
static struct stack *take(void)
{
    static thread_local unsigned last;

    for (unsigned tries = 0; tries < STACKS_MAX; tries++, last = (last + 1) % STACKS_MAX) {
        if (!atomic_exchange_explicit(&stacks[last].is_used, true, memory_order_acquire)) {
            return &stacks[last];
        }
    }
    return nullptr;
}

bool stack_call(void (*function)(void *arg), void *arg)
{
    struct stack *s = take(), *outer = current;

    if (s == nullptr) {
        return false;
    }
    bool is_mapped = s->low != nullptr || map(s);
    if (is_mapped) {
        block_signals(s);
        current = s;
        stack_switch(arg, function, s->low + THREAD_STACK_BYTES, &s->caller_top);
        current = outer;
        pthread_sigmask(SIG_SETMASK, &s->caller_mask, nullptr);
    }
    atomic_store_explicit(&s->is_used, false, memory_order_release);
    return is_mapped;
}
