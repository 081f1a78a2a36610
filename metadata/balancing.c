#include "metadata/balancing.h"
#include "base/text/text.h"
#include "metadata/election/witnesses.h"
#include "metadata/holds.h"
#include <stdio.h>

#define VERSION_WORD "v1"

/* The room for an entry's key, " TOPIC_ID:PARTITION:FROM:TO:", with its NUL. */
enum { KEY_MAX = UUID_TEXT_LEN + 3 * sizeof(":-2147483648") + sizeof(" :") };

/* ---- balancer.moves ---- */

struct slice own_moves_text(const struct image *image)
{
    return image_config(image, CONFIG_BROKER, SLICE(""), SETTING_BALANCER_MOVES);
}

/* Writes the key of a move's entry, and returns it. The key is the blank before the entry, and the fields
 * that identify the reassignment. */
static struct slice write_key(char to[KEY_MAX], const struct own_move *m)
{
    char id[UUID_TEXT_LEN + 1];

    uuid_text(m->topic, id);
    return slice_of(to, (size_t)snprintf(to, KEY_MAX, " %s:%d:%d:%d:", id, m->index, m->from, m->to));
}

struct slice own_moves_encode(struct arena *a, struct own_moves moves)
{
    struct bytes all;
    char key[KEY_MAX];

    if (moves.n == 0)
        return SLICE_NULL;
    bytes_init(&all, a->heap);
    bytes_printf(&all, VERSION_WORD);
    each (m, moves)
        bytes_printf(&all, "%s%d:%lld", write_key(key, m).p, m->reason, (long long)m->begin_ms);
    const struct slice text = arena_copy(a, bytes_slice(&all));

    bytes_drop(&all);
    return text;
}

/* Takes the next field off an entry. Returns false unless that field is a number from 0 to `max`. */
static bool cut_number(struct slice *rest, int64_t max, int64_t *out)
{
    struct slice field;

    return slice_cut(rest, ':', &field) && slice_int(field, 0, max, out);
}

/* Parses TOPIC_ID:PARTITION:FROM:TO:REASON:BEGIN_MS. Returns false if the entry is malformed. */
static bool decode_entry(struct slice word, struct own_move *out)
{
    struct slice id;
    int64_t index, from, to, reason;

    if (!slice_cut(&word, ':', &id) || !uuid_parse(id, &out->topic))
        return false;
    if (!cut_number(&word, INT32_MAX, &index) || !cut_number(&word, INT32_MAX, &from) ||
        !cut_number(&word, INT32_MAX, &to))
        return false;
    if (!cut_number(&word, INT8_MAX, &reason) || !cut_number(&word, INT64_MAX, &out->begin_ms))
        return false;
    out->index = (int32_t)index;
    out->from = (int32_t)from;
    out->to = (int32_t)to;
    out->reason = (int8_t)reason;
    return word.len == 0;
}

struct own_moves own_moves_decode(struct arena *a, struct slice text)
{
    struct own_moves moves = {0};
    struct own_move m;
    struct slice word;

    if (!slice_cut(&text, ' ', &word) || !slice_is(word, VERSION_WORD))
        return moves;
    while (moves.n < OWN_MOVES_MAX && slice_cut(&text, ' ', &word))
        if (decode_entry(word, &m))
            *vector_add(a, &moves) = m;
    return moves;
}

bool own_move_is_running(const struct image *image, const struct own_move *m)
{
    const struct image_topic *t = image_topic_by_id(image, m->topic);
    const struct image_partition *p = t ? image_partition(t, m->index) : NULL;
    struct meta_record r;

    if (!p)
        return false;
    partition_record(t, p, &r);
    return ids_equal(r.partition.removing, (struct ids){&m->from, 1}) &&
           ids_equal(r.partition.adding, (struct ids){&m->to, 1});
}

bool own_move_is_copying(const struct image *image, const struct own_move *m)
{
    const struct image_topic *t = image_topic_by_id(image, m->topic);
    struct meta_record r;

    partition_record(t, image_partition(t, m->index), &r);
    return r.partition.leader >= 0 && !is_witness_of(&r.partition, m->to);
}

/* An operator may be moving thousands of partitions, and this function is called for each. So it searches the
 * setting's text for the partition's entry, and decodes only that entry. */
bool own_move_find(const struct image *image, const struct record_partition *p)
{
    if (p->adding.n != 1 || p->removing.n != 1) /* the balancer moves one replica at a time */
        return false;
    const struct slice text = own_moves_text(image);

    if (text.len == 0 || !slice_starts_with(text, VERSION_WORD " "))
        return false;
    struct own_move m = {
        .topic = p->topic, .index = p->index, .from = p->removing.v[0], .to = p->adding.v[0]};
    char room[KEY_MAX];
    const struct slice key = write_key(room, &m);
    const uint8_t *blank = memmem(text.p, text.len, key.p, key.len);

    if (!blank)
        return false;
    struct slice rest = slice_of(blank + 1, (size_t)(text.p + text.len - blank - 1));
    struct slice entry;

    return slice_cut(&rest, ' ', &entry) && decode_entry(entry, &m);
}

/* ---- the other settings ---- */

struct ids leaving_brokers_decode(struct slice text, int32_t to[LEAVING_BROKERS_MAX])
{
    struct slice entry;
    int64_t id;
    int n = 0;

    for (int i = 0; i < LEAVING_BROKERS_MAX && slice_cut(&text, ',', &entry); i++)
        if (slice_int(slice_trim(entry), 0, INT32_MAX, &id))
            to[n++] = (int32_t)id;
    return (struct ids){to, n};
}

bool broker_is_leaving(const struct image *image, int32_t id)
{
    const struct slice text = image_config(image, CONFIG_BROKER, SLICE(""), SETTING_BALANCER_LEAVING);
    int32_t ids[LEAVING_BROKERS_MAX];

    return ids_has(leaving_brokers_decode(text, ids), id);
}

bool setting_is_balancer_state(struct slice name)
{
    static const char *const names[] = {SETTING_BALANCER_MOVES, SETTING_BALANCER_LEAVING,
                                        SETTING_BALANCER_INITIAL_MODE, SETTING_CLUSTER_GROWING,
                                        SETTING_BALANCER_HOLDS};

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (slice_is(name, names[i]))
            return true;
    return false;
}
