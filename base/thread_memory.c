#include "base/thread_memory.h"

_Thread_local struct thread_memory thread_memory;
