#include "metadata/list_value.h"
#include "base/containers/map.h"
#include "base/text/text.h"

/* Removes empty elements from the end of a list. An empty text counts as one empty element. */
static struct slice trim_trailing_commas(struct slice s)
{
    size_t len = s.len;

    while (len > 0 && s.p[len - 1] == ',')
        len--;
    return len == 0 && s.len > 0 ? SLICE_NULL : slice_of(s.p, len);
}

static void append_element(struct slice *out, struct slice one)
{
    if (out->len)
        out->p[out->len++] = ',';
    if (one.len)
        memcpy(out->p + out->len, one.p, one.len);
    out->len += one.len;
}

struct slice list_value_change(struct arena *a, uint64_t seed, struct slice list, struct slice items,
                               bool add)
{
    struct slice out = {.p = arena_alloc(a, list.len + items.len + 2)};
    struct map known; /* add: the list's elements; otherwise those to remove */

    items = trim_trailing_commas(items);
    map_init(&known, a->heap, seed);
    for (struct slice rest = add ? SLICE_NULL : items, one; slice_cut(&rest, ',', &one);)
        (void)map_put(&known, one, a);
    for (struct slice rest = list, one; slice_cut(&rest, ',', &one);) {
        if (one.len == 0 || (!add && map_get(&known, one)))
            continue;
        append_element(&out, one);
        if (add)
            (void)map_put(&known, one, a);
    }
    for (struct slice rest = add ? items : SLICE_NULL, one; slice_cut(&rest, ',', &one);) {
        if (!map_put(&known, one, a))
            append_element(&out, one);
    }
    map_drop(&known);
    return out;
}

bool list_value_includes(struct arena *a, uint64_t seed, struct slice list, struct slice items)
{
    struct map elements;
    bool has_all = true;

    map_init(&elements, a->heap, seed);
    for (struct slice one; slice_cut(&list, ',', &one);)
        (void)map_put(&elements, slice_trim(one), &elements);
    for (struct slice one; slice_cut(&items, ',', &one) && has_all;) {
        const struct slice item = slice_trim(one);

        has_all = item.len == 0 || map_get(&elements, item);
    }
    map_drop(&elements);
    return has_all;
}
