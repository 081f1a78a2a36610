/* Writes the labels and the value of a metric's line in Prometheus' text format. The functions do no I/O. */
#pragma once
#include "base/mem.h"

/* Appends the label name="value" to `to`, which must not be empty. A comma is put before the label unless
 * `to` ends with the opening brace. `value` may contain any bytes. */
void prometheus_write_label(struct bytes *to, const char *name, struct slice value);
/* Appends the metric's value, and the newline that ends the line. */
void prometheus_write_value(struct bytes *to, double v);
