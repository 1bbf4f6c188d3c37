#include "base/thread_memory.h"

thread_local struct thread_memory thread_memory;
