#include "broker/events/history.h"
#include "base/check.h"
#include "base/compression/codec.h"
#include "base/containers/vector.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "proto/bigend.h"
#include "proto/wire.h"
#include <ctype.h>

#define FILE_HEAD "weir events 1\n"

enum { FRAME_CRC = 4, FRAME_SOURCE = 8, FRAME_EVENT = 16 }; /* positions in a frame */
enum { US_PER_MS = 1000, DECODED_MAX = 64 << 10 };
#define ID_MAX (INT64_MAX / 2)

/* One event in the history, as the frame that also goes into the file. */
struct line {
    struct list link;
    struct cache_entry entry;
    int64_t id, last_ms;
    bool is_loss; /* so that a search for these rare events decodes no others */
    size_t len;
    uint8_t frame[];
};

struct streak {
    uint64_t key, source;
    int64_t began_ms, last_ms, due_ms;
    /* The repetitions since the last line of this streak, summed up in one encoded event. Empty if there were
     * none. */
    struct bytes counted;
};

/* ---- one event ---- */

/* Returns a copy of `text` that is safe on a terminal, and has at most `limit` bytes and an ellipsis. A
 * client's string may have any bytes. */
static struct slice printable(struct arena *a, struct slice text, size_t limit)
{
    const struct slice s = arena_copy(a, text.p ? slice_head(text, limit) : SLICE(""));

    for (size_t i = 0; (i += utf8_printable_len(slice_of(s.p + i, s.len - i))) < s.len;)
        s.p[i] = '?';
    if (text.len <= limit)
        return s;
    return SLICE(arena_printf(a, "%.*s...", STR(s)));
}

static void encode(const recorded_event *e, struct bytes *out)
{
    ASSERT(!proto_encode(&NodeEventsResponse_Event_type, 0, e, out, NULL));
}

/* Decodes bytes that this process has encoded or checked. The result points into those bytes. */
static recorded_event decode(struct slice encoded, struct arena *a)
{
    recorded_event e;

    ASSERT(!proto_decode(&NodeEventsResponse_Event_type, 0, encoded, a, &e));
    return e;
}

static bool is_topic_character(uint8_t c)
{
    return isalnum(c) || c == '.' || c == '_' || c == '-';
}

struct event_topics event_topics_of_text(struct slice text, struct arena *a)
{
    struct event_topics topics = {0};

    /* Looks at each word, and takes a word such as orders-12 for a partition of the topic orders. */
    for (size_t begin = 0, end; begin < text.len; begin = end + 1) {
        for (end = begin; end < text.len && is_topic_character(text.p[end]);)
            end++;
        const size_t last = end > begin && text.p[end - 1] == '.' ? end - 1 : end; /* without a full stop */
        size_t digits = last;

        while (digits > begin && isdigit(text.p[digits - 1]))
            digits--;
        if (digits < last && digits > begin + 1 && text.p[digits - 1] == '-')
            event_topics_add(&topics, a, event_topic_hash(slice_of(text.p + begin, digits - 1 - begin)));
    }
    return topics;
}

void event_encode(const struct event *e, const struct event_topics *topics, int64_t wall_ms,
                  struct bytes *out)
{
    struct slice names[EVENT_NAMES_MAX];
    struct arena a;

    arena_init(&a, out->heap, SIZE_MAX);
    for (int i = 0; i < e->n_names; i++)
        names[i] = printable(&a, e->names[i], EVENT_NAME_BYTES);
    encode(&(recorded_event){.time_ms = wall_ms,
                             .last_ms = wall_ms,
                             .kind = SLICE(e->kind),
                             .is_warning = e->is_warning,
                             .user = printable(&a, e->user, EVENT_NAME_BYTES),
                             .topic = printable(&a, e->topic, EVENT_NAME_BYTES),
                             .group = printable(&a, e->group, EVENT_NAME_BYTES),
                             .text = printable(&a, SLICE(e->text), EVENT_TEXT_BYTES),
                             .count = e->count > 0 ? e->count : 1,
                             .names = {names, e->n_names},
                             .values = printable(&a, SLICE(e->values ?: ""), EVENT_TEXT_BYTES),
                             .topic_hashes = {topics->v, topics->n}},
           out);
    arena_drop(&a);
}

/* ---- lines ---- */

static void free_line(struct event_history *h, struct line *l)
{
    list_remove(&l->link);
    heap_free(h->heap, l);
}

/* Adds a line to the history, and removes old lines of the largest source if the history is then too
 * large. */
static void keep_frame(struct event_history *h, struct slice frame, const recorded_event *e)
{
    struct line *l = heap_alloc(h->heap, sizeof(*l) + frame.len);

    ASSERT(e->id > h->last_id);
    l->id = h->last_id = e->id;
    l->last_ms = e->last_ms;
    l->is_loss = slice_is(e->kind, EVENT_LOSS);
    l->len = slice_copy_to(l->frame, frame).len;
    list_add(&h->lines, &l->link);
    cache_entry_init(&l->entry);
    fair_cache_resize(&h->sources, &l->entry, sizeof(*l) + frame.len);
    fair_cache_use(&h->sources, &l->entry, get_be64(frame.p + FRAME_SOURCE));
    for (struct cache_entry *old; (old = fair_cache_evict(&h->sources, h->bytes_max));)
        free_line(h, container_of(old, struct line, entry));
}

/* Gives the event its id and its frame, and keeps it. */
static void add_line(struct event_history *h, struct slice encoded, uint64_t source, bool is_of_streak)
{
    struct arena a;
    struct bytes frame;

    arena_init(&a, h->heap, SIZE_MAX);
    recorded_event e = decode(encoded, &a);
    e.id = max(e.last_ms * US_PER_MS, h->last_id + 1);

    bytes_init(&frame, h->heap);
    put_be64(bytes_more(&frame, FRAME_EVENT) + FRAME_SOURCE, source);
    encode(&e, &frame);
    put_be32(frame.p, (uint32_t)(frame.len - FRAME_CRC));
    put_be32(frame.p + FRAME_CRC, crc32c(0, frame.p + FRAME_SOURCE, frame.len - FRAME_SOURCE));
    keep_frame(h, bytes_slice(&frame), &e);
    if (is_of_streak && h->on_streak_line)
        h->on_streak_line(h, &e);
    bytes_drop(&frame);
    arena_drop(&a);
}

/* Returns the link of the first line after that id, or the head of the list. The search goes backwards,
 * because most readers want only the newest lines. */
static const struct list *first_line_after(const struct event_history *h, int64_t id)
{
    const struct list *it = h->lines.prev;

    while (it != &h->lines && container_of(it, struct line, link)->id > id)
        it = it->prev;
    return it->next;
}

/* ---- streak ---- */

static bool has_name(const recorded_event *e, struct slice name)
{
    each_value (other, e->names)
        if (slice_eq(other, name))
            return true;
    return false;
}

/* Adds a repetition to the streak' counted event. That event has the text of the newest repetition, the names
 * of the first repetitions, and the topics of all. */
static void count_repetition(struct event_history *h, struct streak *s, struct slice encoded)
{
    struct slice names[EVENT_NAMES_MAX];
    struct event_topics topics = {0};
    struct bytes sum;
    struct arena a;

    arena_init(&a, h->heap, SIZE_MAX);
    const recorded_event newest = decode(encoded, &a);
    const recorded_event before = s->counted.len > 0 ? decode(bytes_slice(&s->counted), &a)
                                                     : (recorded_event){.time_ms = newest.time_ms};
    recorded_event e = newest;

    e.time_ms = before.time_ms;
    e.count += before.count;
    e.group = before.group.len > 0 ? before.group : newest.group; /* the first group, like the first names */
    e.names.v = names;
    for (e.names.n = 0; e.names.n < before.names.n; e.names.n++)
        names[e.names.n] = before.names.v[e.names.n];
    for (int i = 0; i < newest.names.n && e.names.n < EVENT_NAMES_MAX; i++)
        if (!has_name(&e, newest.names.v[i]))
            names[e.names.n++] = newest.names.v[i];
    each_value (topic_hash, before.topic_hashes)
        *vector_add(&a, &topics) = topic_hash;
    each_value (topic_hash, newest.topic_hashes)
        event_topics_add(&topics, &a, topic_hash);
    e.topic_hashes.v = topics.v;
    e.topic_hashes.n = topics.n;
    bytes_init(&sum, h->heap);
    encode(&e, &sum);
    bytes_drop(&s->counted);
    s->counted = sum;
    arena_drop(&a);
}

static struct slice streak_key(const uint64_t *key)
{
    return slice_of(key, sizeof(*key));
}

static void end_streak(struct event_history *h, struct streak *s)
{
    (void)map_remove(&h->streaks, streak_key(&s->key));
    bytes_drop(&s->counted);
    heap_free(h->heap, s);
}

static bool has_room_for_streak(const struct event_history *h, uint64_t source)
{
    int n = 0;

    map_each (const struct streak, s, &h->streaks)
        n += s->source == source;
    return n < SOURCE_STREAKS_MAX && h->streaks.count < STREAKS_MAX;
}

void event_history_add(struct event_history *h, struct slice encoded, uint64_t source, uint64_t streak,
                       int64_t now_ms)
{
    struct streak *s = streak ? map_get(&h->streaks, streak_key(&streak)) : NULL;

    if (s) {
        s->last_ms = now_ms;
        count_repetition(h, s, encoded);
        return;
    }
    if (streak && has_room_for_streak(h, source)) {
        s = heap_alloc(h->heap, sizeof(*s));
        *s = (struct streak){.key = streak,
                             .source = source,
                             .began_ms = now_ms,
                             .last_ms = now_ms,
                             .due_ms = now_ms + STREAK_FIRST_MS};
        bytes_init(&s->counted, h->heap);
        (void)map_put(&h->streaks, streak_key(&s->key), s);
    }
    add_line(h, encoded, source, s != NULL);
}

void event_history_tick(struct event_history *h, int64_t now_ms)
{
    map_each (struct streak, s, &h->streaks) {
        const bool goes_on =
            now_ms < INT64_MAX && (s->counted.len > 0 || now_ms - s->last_ms < STREAK_QUIET_MS);

        if (s->due_ms > now_ms)
            continue;
        if (s->counted.len > 0)
            add_line(h, bytes_slice(&s->counted), s->source, true);
        if (!goes_on) {
            end_streak(h, s);
            continue;
        }
        bytes_drop(&s->counted);
        s->due_ms = now_ms + min(now_ms - s->began_ms, STREAK_LONGEST_MS);
    }
}

/* ---- reading ---- */

void event_history_read(const struct event_history *h, const struct NodeEventsRequest *in, struct arena *a,
                        struct NodeEventsResponse *out)
{
    const struct list *it = first_line_after(h, in->after_id);
    VECTOR(recorded_event) found = {0};

    for (size_t bytes = 0; it != &h->lines && bytes < HISTORY_PAGE_BYTES; it = it->next) {
        const struct line *l = container_of(it, struct line, link);

        if (l->last_ms < in->since_ms)
            continue;
        *vector_add(a, &found) =
            decode(arena_copy(a, slice_of(l->frame + FRAME_EVENT, l->len - FRAME_EVENT)), a);
        bytes += l->len;
    }
    out->has_more = it != &h->lines;
    /* The last page also shows the repetitions that have no line yet. */
    map_each (const struct streak, s, &h->streaks) {
        if (out->has_more || s->counted.len == 0)
            continue;
        const recorded_event e = decode(arena_copy(a, bytes_slice(&s->counted)), a);

        if (e.last_ms >= in->since_ms)
            *vector_add(a, &found) = e;
    }
    out->events.v = found.v;
    out->events.n = found.n;
}

static bool has_partition(const struct given_up_list *list, struct slice partition)
{
    each (known, *list)
        if (slice_eq(known->partition, partition))
            return true;
    return false;
}

static void add_given_up(struct given_up_list *list, struct slice encoded, int64_t since_ms, struct arena *a)
{
    struct arena scratch;

    arena_init(&scratch, a->heap, SIZE_MAX);
    const recorded_event e = decode(encoded, &scratch);
    const bool is_recent_loss = slice_is(e.kind, EVENT_LOSS) && e.last_ms >= since_ms;

    each_value (name, e.names)
        if (is_recent_loss && list->n < GIVEN_UP_MAX && !has_partition(list, name))
            list->v[list->n++] = (struct given_up){arena_copy(a, name), arena_copy(a, e.text), e.last_ms};
    arena_drop(&scratch);
}

struct given_up_list event_history_given_up(const struct event_history *h, int64_t since_ms, struct arena *a)
{
    struct given_up_list list = {.v = arena_array(a, struct given_up, GIVEN_UP_MAX)};

    map_each (const struct streak, s, &h->streaks)
        if (s->counted.len > 0)
            add_given_up(&list, bytes_slice(&s->counted), since_ms, a);
    for (const struct list *it = h->lines.prev; it != &h->lines && list.n < GIVEN_UP_MAX; it = it->prev) {
        const struct line *l = container_of(it, struct line, link);

        if (l->is_loss && l->last_ms >= since_ms)
            add_given_up(&list, slice_of(l->frame + FRAME_EVENT, l->len - FRAME_EVENT), since_ms, a);
    }
    return list;
}

/* ---- the file ---- */

void event_history_write(const struct event_history *h, int64_t after_id, struct bytes *out)
{
    if (after_id == 0)
        bytes_add(out, FILE_HEAD, strlen(FILE_HEAD));
    for (const struct list *it = first_line_after(h, after_id); it != &h->lines; it = it->next) {
        const struct line *l = container_of(it, struct line, link);

        bytes_add(out, l->frame, l->len);
    }
}

/* Takes one frame from the front of `rest`. Returns false if the frame is incomplete or damaged. */
static bool load_frame(struct event_history *h, struct slice *rest, struct arena *a)
{
    const size_t len = rest->len < FRAME_EVENT ? 0 : (size_t)get_be32(rest->p) + FRAME_CRC;
    recorded_event e;

    if (len < FRAME_EVENT || len > rest->len)
        return false;
    if (get_be32(rest->p + FRAME_CRC) != crc32c(0, rest->p + FRAME_SOURCE, len - FRAME_SOURCE))
        return false;
    if (proto_decode(&NodeEventsResponse_Event_type, 0, slice_of(rest->p + FRAME_EVENT, len - FRAME_EVENT), a,
                     &e))
        return false;
    if (e.id <= h->last_id || e.id > ID_MAX)
        return false;
    keep_frame(h, slice_of(rest->p, len), &e);
    *rest = slice_of(rest->p + len, rest->len - len);
    return true;
}

bool event_history_load(struct event_history *h, struct slice file)
{
    struct arena a;

    if (!slice_starts_with(file, FILE_HEAD))
        return false;
    struct slice rest = slice_of(file.p + strlen(FILE_HEAD), file.len - strlen(FILE_HEAD));
    arena_init(&a, h->heap, DECODED_MAX);
    while (rest.len > 0 && load_frame(h, &rest, &a))
        arena_reset(&a);
    arena_drop(&a);
    return rest.len == 0;
}

/* ---- start and end ---- */

void event_history_init(struct event_history *h, struct heap *heap, uint64_t seed, size_t bytes_max)
{
    *h = (struct event_history){.heap = heap, .bytes_max = bytes_max};
    list_init(&h->lines);
    fair_cache_init(&h->sources, heap, seed);
    map_init(&h->streaks, heap, seed);
}

void event_history_drop(struct event_history *h)
{
    map_each (struct streak, s, &h->streaks)
        end_streak(h, s);
    map_drop(&h->streaks);
    for (struct line *l; (l = list_first(&h->lines, struct line, link));) {
        fair_cache_remove(&h->sources, &l->entry);
        free_line(h, l);
    }
    fair_cache_drop(&h->sources);
}
