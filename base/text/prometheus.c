#include "base/text/prometheus.h"
#include "base/text/utf8.h"
#include <inttypes.h>
#include <math.h>

/* In a label's value, backslashes, quotes and line feeds are escaped. Prometheus refuses a whole page that
 * isn't UTF-8, so any other byte that isn't printable becomes the text \xff, which keeps different names
 * apart. */
void prometheus_write_label(struct bytes *to, const char *name, struct slice value)
{
    if (to->p[to->len - 1] != '{')
        bytes_add(to, ",", 1);
    bytes_add(to, name, strlen(name));
    bytes_add(to, "=\"", 2);
    for (size_t i = 0, printable_end = 0; i < value.len; i++) {
        uint8_t c = value.p[i];

        if (i >= printable_end)
            printable_end = i + utf8_printable_len(slice_of(value.p + i, value.len - i));
        if (c == '\\' || c == '"' || c == '\n')
            bytes_printf(to, "\\%c", c == '\n' ? 'n' : c);
        else if (i < printable_end)
            *bytes_more(to, 1) = c;
        else
            bytes_printf(to, "\\\\x%02x", c);
    }
    bytes_add(to, "\"", 1);
}

void prometheus_write_value(struct bytes *to, double v)
{
    const bool fits_int64 = v > -0x1p63 && v < 0x1p63;

    if (fits_int64 && v == (double)(int64_t)v) /* A large counter must keep all its digits. */
        bytes_printf(to, " %" PRId64 "\n", (int64_t)v);
    else if (v == INFINITY)
        bytes_printf(to, " +Inf\n");
    else
        bytes_printf(to, " %.10g\n", v);
}
