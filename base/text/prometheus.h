/* Writes the parts of a line in Prometheus' text format. Pure. */
#pragma once
#include "base/mem.h"

/* Appends name="value", after a comma unless `to` ends with the opening brace. `to` isn't empty; the value may have any bytes. */
void prometheus_write_label(struct bytes *to, const char *name, struct slice value);
void prometheus_write_value(struct bytes *to, double v); /* and ends the line */
