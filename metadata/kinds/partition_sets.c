/* The sets of partitions in an image, and the counts of partitions in certain states. */
#include "metadata/kinds/partition_sets.h"
#include "base/cover.h"
#include "metadata/kinds/kinds.h"
#include "metadata/states.h"

enum { WORD_BITS = 32 };

/* The partitions that a set has of one topic. An entry is never empty. */
struct set_entry {
    struct pval ref;
    uint32_t n_partitions;
    struct image_name *name; /* shared with image.names, so that a long name takes its memory only once */
    uint32_t n_words;
    uint32_t words[]; /* a bit for each partition's number */
};

/* A value of image.partition_sets. A set without partitions has no value. */
struct image_partition_set {
    struct pval ref;
    uint8_t key[4];
    uint32_t n_partitions;
    struct pmap entries; /* maps a topic's name to its struct set_entry */
};

/* ---- values ---- */

static struct set_entry *entry_make(struct free_list *fl, struct image_name *name, uint32_t n_words)
{
    struct set_entry *e =
        heap_alloc(fl->heap, offsetof(struct set_entry, words) + n_words * sizeof(e->words[0]));

    e->ref.refs = 1;
    e->name = name;
    e->n_words = n_words;
    name->ref.refs++;
    return e;
}

/* Returns a copy of the entry with room for `n_words`, which must be at least as many as the entry has. */
static struct set_entry *entry_enlarge(struct free_list *fl, const struct set_entry *old, uint32_t n_words)
{
    struct set_entry *e = entry_make(fl, old->name, n_words);

    e->n_partitions = old->n_partitions;
    memcpy(e->words, old->words, old->n_words * sizeof(e->words[0]));
    return e;
}

static struct slice entry_key(const struct pval *v)
{
    return ((const struct set_entry *)v)->name->key;
}

static void entry_drop(struct free_list *fl, struct pval *v)
{
    pval_unref(&name_kind.map, fl, &((struct set_entry *)v)->name->ref);
    heap_free(fl->heap, v);
}

static struct pval *entry_copy(struct free_list *fl, const struct pval *v)
{
    const struct set_entry *old = (const struct set_entry *)v;

    return &entry_enlarge(fl, old, old->n_words)->ref;
}

static const struct pmap_kind entry_values = {.key = entry_key, .drop = entry_drop, .copy = entry_copy};

static struct slice set_key(const struct pval *v)
{
    return slice_of(((const struct image_partition_set *)v)->key, 4);
}

static void set_drop(struct free_list *fl, struct pval *v)
{
    pmap_drop(&((struct image_partition_set *)v)->entries, fl);
    heap_free(fl->heap, v);
}

static struct pval *set_copy(struct free_list *fl, const struct pval *v)
{
    const struct image_partition_set *old = (const struct image_partition_set *)v;
    struct image_partition_set *s = heap_alloc(fl->heap, sizeof(*s));

    *s = *old;
    s->ref.refs = 1;
    s->entries = pmap_ref(&old->entries);
    return &s->ref;
}

const struct image_kind partition_set_kind = {.map = {.key = set_key, .drop = set_drop, .copy = set_copy}};

/* ---- reading ---- */

bool partition_is_moving(const struct image_partition *p)
{
    return p->n_adding > 0 || p->n_removing > 0;
}

static const struct image_partition_set *find_set(const struct image *i, int32_t set)
{
    uint8_t key[4];

    return (const struct image_partition_set *)pmap_get(&i->partition_sets, image_int_key(key, set));
}

uint32_t partition_set_size(const struct image *i, int32_t set)
{
    const struct image_partition_set *s = find_set(i, set);

    return s ? s->n_partitions : 0;
}

static void advance_to_next_entry(struct set_partitions *it)
{
    it->entry = (const struct set_entry *)pmap_next(&it->entries);
    it->topic = it->entry ? image_topic_by_id(it->image, it->entry->name->id) : NULL;
    it->index = 0;
}

struct set_partitions set_partitions_from(const struct image *i, int32_t set, struct slice name,
                                          int32_t index)
{
    const struct image_partition_set *s = find_set(i, set);
    struct set_partitions it = {.image = i};

    if (!s)
        return it;
    it.entries = pmap_from(&s->entries, name);
    advance_to_next_entry(&it);
    if (it.topic && slice_eq(it.topic->name, name))
        it.index = (uint32_t)index;
    return it;
}

struct set_partitions set_partitions_all(const struct image *i, int32_t set)
{
    return set_partitions_from(i, set, SLICE_NULL, 0);
}

const struct image_partition *set_partitions_next(struct set_partitions *it)
{
    for (; it->entry; advance_to_next_entry(it))
        for (uint32_t word; (word = it->index / WORD_BITS) < it->entry->n_words;) {
            const uint32_t rest = it->entry->words[word] >> it->index % WORD_BITS;

            if (rest == 0) {
                it->index = (word + 1) * WORD_BITS;
                continue;
            }
            COVER(metadata_is_visited);
            it->index += (uint32_t)__builtin_ctz(rest);
            return image_partition(it->topic, (int32_t)it->index++);
        }
    return NULL;
}

/* ---- replay ---- */

/* One partition whose place in the sets changes. */
struct member {
    struct image *draft;
    struct free_list *fl;
    struct slice topic;
    uint32_t word, bit; /* the partition's place in an entry's `words` */
};

/* Returns the set for a change, and creates the set if the draft lacks it. */
static struct image_partition_set *edit_set(const struct member *m, struct slice key)
{
    struct image_partition_set *s =
        (struct image_partition_set *)pmap_edit(&m->draft->partition_sets, m->fl, key);

    if (s)
        return s;
    s = heap_alloc(m->fl->heap, sizeof(*s));
    *s = (struct image_partition_set){.ref.refs = 1, .entries.kind = &entry_values};
    memcpy(s->key, key.p, sizeof(s->key));
    pmap_put(&m->draft->partition_sets, m->fl, &s->ref);
    return s;
}

/* Returns the entry of the member's topic for a change, with room for the member's bit. The room is doubled
 * when it grows, so that creating a large topic takes linear time. */
static struct set_entry *edit_entry(const struct member *m, struct image_partition_set *s)
{
    struct set_entry *e = (struct set_entry *)pmap_edit(&s->entries, m->fl, m->topic);

    if (e && m->word < e->n_words)
        return e;
    if (e)
        e = entry_enlarge(m->fl, e, 2 * m->word);
    else
        e = entry_make(m->fl, (struct image_name *)pmap_get(&m->draft->names, m->topic), m->word + 1);
    pmap_put(&s->entries, m->fl, &e->ref);
    return e;
}

/* Adds the member to the set, or removes the member. Either may already be done, because a broker is usually in
 * several of a partition's lists. */
static void set_membership(const struct member *m, int32_t set, bool is_member)
{
    uint8_t buffer[4];
    const struct slice key = image_int_key(buffer, set);
    struct image_partition_set *s = edit_set(m, key);
    struct set_entry *e = edit_entry(m, s);
    const int growth = is_member - ((e->words[m->word] & m->bit) != 0);

    if (growth != 0)
        e->words[m->word] ^= m->bit;
    e->n_partitions += (uint32_t)growth;
    s->n_partitions += (uint32_t)growth;
    if (e->n_partitions == 0)
        image_remove_existing(&s->entries, m->fl, m->topic);
    if (s->n_partitions == 0)
        image_remove_existing(&m->draft->partition_sets, m->fl, key);
}

/* Returns all of the partition's lists of brokers as one list. `p` may be NULL. */
static struct ids named_brokers(const struct image_partition *p)
{
    if (!p)
        return (struct ids){0};
    return (struct ids){p->ids,
                        p->n_replicas + p->n_isr + p->n_removing + p->n_adding + p->n_elr + p->n_last_elr};
}

/* Sets the membership in the sets of those brokers that `p` names and `other` doesn't. A negative id is no
 * broker, and would be taken for one of the special sets. */
static void update_brokers(const struct member *m, const struct image_partition *p,
                           const struct image_partition *other, bool is_member)
{
    const struct ids named = named_brokers(p);

    for (int i = 0; i < named.n; i++) {
        const int32_t id = named.v[i];
        const bool is_repeated = i >= p->n_replicas && ids_has(partition_replicas(p), id);

        if (id >= 0 && !is_repeated && !ids_has(named_brokers(other), id))
            set_membership(m, id, is_member);
    }
}

static void add_to_counts(struct partition_counts *counts, const struct image_partition *p, int n)
{
    counts->under_replicated += n * is_under_replicated(p->n_isr, p->n_replicas, p->n_adding);
    counts->not_preferred += n * (p->leader != partition_replicas(p).v[0]);
}

void partition_sets_update(struct image *draft, struct free_list *fl, struct slice topic,
                           const struct image_partition *before, const struct image_partition *after)
{
    const uint32_t index = (uint32_t)partition_index(before ? before : after);
    const struct member m = {draft, fl, topic, index / WORD_BITS, UINT32_C(1) << index % WORD_BITS};
    const bool was_leaderless = before && before->leader == LEADER_NONE;
    const bool is_leaderless = after && after->leader == LEADER_NONE;
    const bool was_moving = before && partition_is_moving(before);
    const bool is_moving = after && partition_is_moving(after);

    /* Most changes concern only the leader and the ISR. Those change no set, and so copy nothing. */
    update_brokers(&m, before, after, false);
    update_brokers(&m, after, before, true);
    if (was_leaderless != is_leaderless)
        set_membership(&m, SET_LEADERLESS, is_leaderless);
    if (was_moving != is_moving)
        set_membership(&m, SET_MOVING, is_moving);
    if (before)
        add_to_counts(&draft->counts, before, -1);
    if (after)
        add_to_counts(&draft->counts, after, 1);
}
