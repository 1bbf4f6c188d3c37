/* visible_close: lets ThreadSanitizer see libuv close its descriptors. libuv does that through syscall(),
 * which the sanitizer does not watch, so the next owner of the number would seem to race with the previous
 * one. A suppression is not enough: it stops matching once the sanitizer has forgotten the previous owner's
 * stack. */
#include <dlfcn.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { ARGUMENTS_MAX = 6 };

__attribute__((visibility("default"))) long syscall(long number, ...)
{
    static thread_local typeof(&syscall) real;
    long a[ARGUMENTS_MAX];
    va_list arguments;

    va_start(arguments, number);
    for (int i = 0; i < ARGUMENTS_MAX; i++) {
        a[i] = va_arg(arguments, long);
    }
    va_end(arguments);
    if (number == SYS_close) {
        return close((int)a[0]);
    }
    if (real == NULL) {
        *(void **)&real = dlsym(RTLD_NEXT, "syscall");
    }
    return real(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
