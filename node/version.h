/* version: what this build calls itself. */
#ifndef QUORATE_NODE_VERSION_H
#define QUORATE_NODE_VERSION_H

#define QUORATE_VERSION "0.3.0"

#endif
