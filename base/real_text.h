/* real_text: writes the fewest digits that read back as a double: 0.1, not 0.10000000000000001. */
#ifndef QUORATE_BASE_REAL_TEXT_H
#define QUORATE_BASE_REAL_TEXT_H

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { REAL_TEXT_MAX = 32 };

static inline void real_text(double v, char to[REAL_TEXT_MAX])
{
    for (int digits = fabs(v) < DBL_MIN ? 1 : 15; digits <= 17; digits++) {
        snprintf(to, REAL_TEXT_MAX, "%.*g", digits, v);
        if (strtod(to, NULL) == v) {
            break;
        }
    }
}

#endif
