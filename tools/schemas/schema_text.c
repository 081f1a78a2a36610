#include "tools/schemas/schema_text.h"
#include "base/text/text.h"
#include "schema/work.h"

enum {
    INDENT = 2,
    ONE_LINE_VALUES = 8,  /* an object or array with more values gets a line for each member */
    CELLS_MAX = 25000000, /* limits the table of add_lines() to 50 MB */
};

/* ---- indenting ---- */

/* Returns true if `d` contains at most *values_left values. A list of fields never fits, however short it is,
 * so that a new field is exactly one new line in a diff. */
static bool fits_one_line(const struct doc *d, int *values_left)
{
    if (slice_is(d->name, "fields") || slice_is(d->name, "properties"))
        return d->n == 0;
    for (int i = 0; i < d->n; i++)
        if (--*values_left < 0 || !fits_one_line(&d->v[i], values_left))
            return false;
    return true;
}

static void print_value(struct bytes *out, const struct doc *d, int indent)
{
    const bool is_object = d->kind == DOC_OBJECT;
    const bool is_one_line = fits_one_line(d, &(int){ONE_LINE_VALUES});

    if (d->n == 0) {
        doc_write(&(struct json){.out = out}, NULL, d, DOC_AS_GIVEN);
        return;
    }
    bytes_printf(out, is_object ? "{" : "[");
    for (int i = 0; i < d->n; i++) {
        if (i > 0)
            bytes_printf(out, is_one_line ? ", " : ",");
        if (!is_one_line)
            bytes_printf(out, "\n%*s", indent + INDENT, "");
        if (is_object) {
            json_quote(out, d->v[i].name);
            bytes_printf(out, ": ");
        }
        print_value(out, &d->v[i], indent + INDENT);
    }
    if (!is_one_line)
        bytes_printf(out, "\n%*s", indent, "");
    bytes_printf(out, is_object ? "}" : "]");
}

struct slice schema_text_indent(struct arena *a, struct slice text)
{
    struct schema_work w = schema_work_begin(a, 0);
    const struct doc *d = schema_parse_json(&w, text);
    struct bytes out = {.heap = a->heap};

    if (!d)
        return slice_trim(text);
    print_value(&out, d, 0);
    text = arena_copy(a, bytes_slice(&out));
    bytes_drop(&out);
    return text;
}

/* ---- differences ---- */

static struct diff_lines split_lines(struct arena *a, struct slice text, char change)
{
    struct diff_lines lines = {0};

    for (struct slice line; slice_cut(&text, '\n', &line);)
        *vector_add(a, &lines) = (struct diff_line){change, line};
    return lines;
}

static struct slice without_comma(struct slice s)
{
    return slice_of(s.p, s.len - (s.len > 0 && s.p[s.len - 1] == ','));
}

static bool is_same(struct diff_line x, struct diff_line y)
{
    return slice_eq(without_comma(x.text), without_comma(y.text));
}

/* Appends a shortest diff of the two lists of lines. common[i * width + k] is the length of the longest
 * common subsequence of the lines from from[i] and from to[k] on. If that table would be too large, the diff
 * is still correct, but longer. */
static void add_lines(struct arena *a, struct diff_lines *out, const struct diff_line *from, int n_from,
                      const struct diff_line *to, int n_to)
{
    const int64_t width = n_to + 1;
    const int64_t cells = (n_from + 1) * width;
    uint16_t *common = cells <= CELLS_MAX ? heap_array(a->heap, *common, cells) : NULL;

    for (int i = n_from - 1; common && i >= 0; i--)
        for (int k = n_to - 1; k >= 0; k--) {
            uint16_t *cell = &common[i * width + k];

            *cell = is_same(from[i], to[k]) ? cell[width + 1] + 1 : max(cell[width], cell[1]);
        }
    for (int i = 0, k = 0; i < n_from || k < n_to;) {
        struct diff_line *line = vector_add(a, out);

        if (i < n_from && k < n_to && is_same(from[i], to[k])) {
            *line = (struct diff_line){' ', to[k++].text};
            i++;
        } else if (i < n_from &&
                   (k == n_to || !common || common[(i + 1) * width + k] >= common[i * width + k + 1])) {
            *line = from[i++];
        } else {
            *line = to[k++];
        }
    }
    heap_free(a->heap, common);
}

struct diff_lines schema_text_diff(struct arena *a, struct slice from, struct slice to)
{
    const struct diff_lines x = split_lines(a, from, '-');
    const struct diff_lines y = split_lines(a, to, '+');
    struct diff_lines out = {0};
    int head = 0;
    int tail = 0;

    /* The equal lines at both ends stay out of add_lines(), whose work grows with the square of its lines. */
    for (; head < min(x.n, y.n) && is_same(x.v[head], y.v[head]); head++)
        *vector_add(a, &out) = (struct diff_line){' ', y.v[head].text};
    while (head + tail < min(x.n, y.n) && is_same(x.v[x.n - 1 - tail], y.v[y.n - 1 - tail]))
        tail++;
    add_lines(a, &out, x.v + head, x.n - head - tail, y.v + head, y.n - head - tail);
    for (; tail > 0; tail--)
        *vector_add(a, &out) = (struct diff_line){' ', y.v[y.n - tail].text};
    return out;
}
