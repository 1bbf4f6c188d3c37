#include "storage/command/abilities.h"

bool command_version_has(unsigned command_version, enum ability ability)
{
    return command_version >= (unsigned)ability / ABILITIES_PER_VERSION;
}
