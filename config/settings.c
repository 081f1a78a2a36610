#include "config/settings.h"
#include "base/check.h"
#include "base/libc.h"
#include "config/rows.h"
#include <stdio.h>

/* Returns the text that is set on the topic, group or subscription itself, or a null slice if none is set. */
static struct slice own_text(struct settings s, enum config_id id)
{
    const struct config_row *row = config_row(id);

    ASSERT(row->resource != CONFIG_BROKER);
    if (s.image)
        return image_config(s.image, row->resource, s.resource, row->name);
    const struct slice name = SLICE(row->name);
    for (int i = 0; i < s.n_entries; i++)
        if (s.entries[i].value.p && slice_eq(s.entries[i].name, name))
            return s.entries[i].value;
    return SLICE_NULL;
}

static bool is_valid(enum config_id id, struct slice text, struct arena *a, struct config_value *out)
{
    char why[256];

    return text.p && config_parse(config_row(id), text, a, out, why, sizeof(why));
}

/* Like own_text(), but returns a null slice if the text is invalid. A valid number or boolean is also stored
 * in *out. A string or a list in *out must not be used, because its memory is freed. */
static struct slice valid_own_text(struct settings s, enum config_id id, struct config_value *out)
{
    struct slice text = own_text(s, id);
    struct arena scratch;

    if (!text.p)
        return text;
    arena_init(&scratch, s.config->heap, SIZE_MAX);
    if (!is_valid(id, text, &scratch, out))
        text = SLICE_NULL;
    arena_drop(&scratch);
    return text;
}

int64_t setting_int(struct settings s, enum config_id id)
{
    struct config_value own;

    return valid_own_text(s, id, &own).p ? own.i : config_int(s.config, id);
}

bool setting_bool(struct settings s, enum config_id id)
{
    struct config_value own;

    return valid_own_text(s, id, &own).p ? own.i != 0 : config_bool(s.config, id);
}

double setting_double(struct settings s, enum config_id id)
{
    struct config_value own;

    return valid_own_text(s, id, &own).p ? own.d : config_double(s.config, id);
}

struct slice setting_str(struct settings s, enum config_id id)
{
    const struct slice own = valid_own_text(s, id, &(struct config_value){0});
    const char *preset = config_str(s.config, id);

    if (own.p)
        return slice_trim(own);
    return preset ? SLICE(preset) : SLICE_NULL;
}

struct config_list setting_list(struct settings s, enum config_id id, struct arena *a)
{
    struct config_value own;

    return is_valid(id, own_text(s, id), a, &own) ? own.list : config_list(s.config, id);
}

bool setting_is_null(struct settings s, enum config_id id)
{
    return !valid_own_text(s, id, &(struct config_value){0}).p && config_is_null(s.config, id);
}

const char *setting_shown(struct settings s, enum config_id id, struct arena *a)
{
    struct config_value own;
    const bool has_own = is_valid(id, own_text(s, id), a, &own);

    return config_print(config_row(id), has_own ? &own : &s.config->value[id], a);
}

/* Returns true if the element "partition:broker" has these numbers. As in Kafka, 01:2 is the same as 1:2. */
static bool is_replica(struct slice element, int32_t partition, int32_t broker)
{
    struct slice rest = slice_trim(element);
    struct slice first;
    int64_t n;

    return slice_cut(&rest, ':', &first) && slice_int(first, partition, partition, &n) &&
           slice_int(rest, broker, broker, &n);
}

/* Searching the text is much faster than splitting a long list for each partition of a topic. A search for
 * "1:" also finds 11:2, so the whole element around each match is parsed. */
static bool list_has_replica(struct slice list, int32_t partition, int32_t broker)
{
    const uint8_t *end = list.p + list.len;
    const uint8_t *at = list.p;
    char wanted[16];
    const int len = snprintf(wanted, sizeof(wanted), "%d:", partition);

    while ((at = memmem(at, (size_t)(end - at), wanted, (size_t)len))) {
        const uint8_t *comma = memrchr(list.p, ',', (size_t)(at - list.p));
        const uint8_t *from = comma ? comma + 1 : list.p;
        struct slice rest = slice_of(from, (size_t)(end - from));
        struct slice element;

        if (slice_cut(&rest, ',', &element) && is_replica(element, partition, broker))
            return true;
        if (!rest.p)
            break;
        at = rest.p;
    }
    return false;
}

/* The list was validated when it was set, so it is "partition:broker,…", or a "*" that stands alone. */
bool setting_names_replica(struct settings s, enum config_id id, int32_t partition, int32_t broker)
{
    const struct slice list = own_text(s, id);

    ASSERT(config_row(id)->rules & THROTTLED);
    if (!list.p)
        return false;
    return memchr(list.p, '*', list.len) || list_has_replica(list, partition, broker);
}
