#include "broker/data/replica/shared_probes.h"

enum { ENTRIES = 256 };
/* A response counts only if its time lies within this span. The times repeat after 49 days, so an old
 * response would otherwise pass for a new response. */
enum { ANSWER_SPAN_MS = 10000 };

/* A broker's id and a time in one word, so that loops read and write both at once. The word has the low 32
 * bits of the time, which repeat after 49 days. A word of 0 names no broker. */
typedef uint64_t stamp;

struct shared_probes {
    struct heap *heap;
    struct entry {
        _Atomic stamp next_probe; /* no probe begins before that time */
        _Atomic stamp last_answer;
    } entries[ENTRIES];
};

static stamp stamp_of(int32_t broker, int64_t ms)
{
    return (stamp)((uint32_t)broker + 1) << 32 | (uint32_t)ms;
}

/* Returns true if the stamp names the broker, and a time from `from_ms` to `to_ms`. */
static bool is_stamp_between(stamp s, int32_t broker, int64_t from_ms, int64_t to_ms)
{
    const stamp from = stamp_of(broker, from_ms);

    return s >> 32 == from >> 32 && (uint32_t)(s - from) <= to_ms - from_ms;
}

static struct entry *entry_of(struct shared_probes *s, int32_t broker)
{
    return &s->entries[(uint32_t)broker % ENTRIES];
}

bool shared_probes_begin(struct shared_probes *s, int32_t broker, int64_t now_ms)
{
    struct entry *e = entry_of(s, broker);
    stamp next = atomic_load(&e->next_probe);

    /* The clock of the loop that wrote the stamp may be ahead of the caller's, hence twice the timeout. */
    if (is_stamp_between(next, broker, now_ms + 1, now_ms + 2 * PROBE_TIMEOUT_MS))
        return false;
    return atomic_compare_exchange_strong(&e->next_probe, &next, stamp_of(broker, now_ms + PROBE_TIMEOUT_MS));
}

void shared_probes_note_answer(struct shared_probes *s, int32_t broker, int64_t now_ms)
{
    atomic_store(&entry_of(s, broker)->last_answer, stamp_of(broker, now_ms));
    atomic_store(&entry_of(s, broker)->next_probe, stamp_of(broker, now_ms + PROBE_INTERVAL_MS));
}

bool shared_probes_answered_since(struct shared_probes *s, int32_t broker, int64_t since_ms)
{
    return is_stamp_between(atomic_load(&entry_of(s, broker)->last_answer), broker, since_ms,
                            since_ms + ANSWER_SPAN_MS);
}

struct shared_probes *shared_probes_new(struct node *node)
{
    struct shared_probes *s = heap_alloc(node->heap, sizeof(*s));

    s->heap = node->heap;
    return s;
}

void shared_probes_drop(struct shared_probes *s)
{
    heap_free(s->heap, s);
}
