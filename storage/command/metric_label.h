/* metric_label: writes users' text as the label of a metric. Threads: any. */
#ifndef QUORATE_STORAGE_COMMAND_METRIC_LABEL_H
#define QUORATE_STORAGE_COMMAND_METRIC_LABEL_H

#include "base/buf.h"

/* Appends a label to those in OUT. VALUE may be any bytes. */
void metric_label_put(struct buf *out, const char *label, struct cursor value);

#endif
