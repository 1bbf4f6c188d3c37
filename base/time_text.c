#include "base/time_text.h"

#include <stdio.h>
#include <time.h>

struct time_text time_text(uint64_t unix_ms)
{
    struct time_text t = {"an unknown time"};
    time_t s = (time_t)(unix_ms / 1000);
    struct tm utc;

    if (unix_ms != 0 && gmtime_r(&s, &utc) != NULL) {
        size_t n = strftime(t.text, sizeof t.text, "%Y-%m-%dT%H:%M:%S", &utc);

        snprintf(t.text + n, sizeof t.text - n, ".%03uZ", (unsigned)(unix_ms % 1000));
    }
    return t;
}
