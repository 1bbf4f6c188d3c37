#include "storage/command/value_read.h"

struct value value_get(struct cursor *c)
{
    struct value v;

    value_read(c, &v);
    return v;
}
