#include "metadata/list_value.h"
#include "base/containers/map.h"
#include "base/text/text.h"

/* Removes the empty elements from the end of a list, as Java's split() does. So a text of only commas has no
 * element, and becomes null. But an empty text counts as one empty element. */
static struct slice trim_trailing_commas(struct slice s)
{
    size_t len = s.len;

    while (len > 0 && s.p[len - 1] == ',')
        len--;
    return len == 0 && s.len > 0 ? SLICE_NULL : slice_of(s.p, len);
}

static void append_element(struct slice *out, struct slice element)
{
    if (out->len)
        out->p[out->len++] = ',';
    if (element.len)
        memcpy(out->p + out->len, element.p, element.len);
    out->len += element.len;
}

/* Adds the element to a map that serves as a set. Returns true if the element is new. */
static bool add_to_set(struct map *set, struct slice element)
{
    return map_put(set, element, set) == NULL; /* any value other than NULL would do */
}

/* Writes the elements of `list` to `out`, and then those of `items` that aren't there yet. `seen` is an empty
 * set. */
static void append_items(struct slice *out, struct slice list, struct slice items, struct map *seen)
{
    for (struct slice element; slice_cut(&list, ',', &element);) {
        if (element.len == 0)
            continue;
        append_element(out, element);
        (void)add_to_set(seen, element);
    }
    for (struct slice item; slice_cut(&items, ',', &item);)
        if (add_to_set(seen, item))
            append_element(out, item);
}

/* Writes the elements of `list` that aren't in `items` to `out`. `unwanted` is an empty set. */
static void subtract_items(struct slice *out, struct slice list, struct slice items, struct map *unwanted)
{
    for (struct slice item; slice_cut(&items, ',', &item);)
        (void)add_to_set(unwanted, item);
    for (struct slice element; slice_cut(&list, ',', &element);)
        if (element.len > 0 && !map_get(unwanted, element))
            append_element(out, element);
}

struct slice list_value_change(struct arena *a, uint64_t seed, struct slice list, struct slice items,
                               bool add)
{
    struct slice out = {.p = arena_alloc(a, list.len + items.len + 2)};
    struct map set;

    items = trim_trailing_commas(items);
    map_init(&set, a->heap, seed);
    if (add)
        append_items(&out, list, items, &set);
    else
        subtract_items(&out, list, items, &set);
    map_drop(&set);
    return out;
}

bool list_value_includes(struct arena *a, uint64_t seed, struct slice list, struct slice items)
{
    struct map elements;
    bool has_all = true;

    map_init(&elements, a->heap, seed);
    for (struct slice element; slice_cut(&list, ',', &element);)
        (void)add_to_set(&elements, slice_trim(element));
    for (struct slice untrimmed; has_all && slice_cut(&items, ',', &untrimmed);) {
        const struct slice item = slice_trim(untrimmed);

        has_all = item.len == 0 || map_get(&elements, item);
    }
    map_drop(&elements);
    return has_all;
}
