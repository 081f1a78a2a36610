#include "metadata/decide/decide.h"
#include "base/check.h"
#include <stdarg.h>
#include <stdio.h>

struct api_error api_error(struct ctl_out *o, enum err err, const char *fmt, ...)
{
    struct api_error e = {.err = err};
    char first[1024];
    va_list args, again;
    int len;

    va_start(args, fmt);
    va_copy(again, args);
    len = vsnprintf(first, sizeof(first), fmt, args);
    va_end(args);
    ASSERT(len >= 0);
    len = min(len, INT16_MAX);
    e.text.p = arena_alloc(o->arena, (size_t)len + 1);
    e.text.len = (size_t)len;
    if (e.text.len < sizeof(first))
        memcpy(e.text.p, first, e.text.len);
    else
        (void)vsnprintf((char *)e.text.p, (size_t)len + 1, fmt, again);
    va_end(again);
    return e;
}

struct api_error api_error_plain(enum err err)
{
    return (struct api_error){.err = err};
}

void api_error_set(struct api_error e, int16_t *code, struct slice *text)
{
    *code = err_wire(e.err);
    *text = e.text;
}

struct api_error spend_mutations(struct ctl_out *o, int strict_since, int64_t partitions)
{
    struct quota_spending *q = o->quota;

    if (!q)
        return API_OK;
    const bool is_strict = o->version >= strict_since || q->strict;
    const bool is_used_up = q->bucket->tokens < 0;

    if (is_used_up && is_strict && !q->permissive)
        return api_error(o, E_THROTTLING_QUOTA_EXCEEDED,
                         "This client has created or deleted more partitions than its quota "
                         "controller_mutation_rate allows. Try again later.");
    q->bucket->tokens -= (double)partitions;
    return API_OK;
}

int32_t mutations_delay_ms(const struct ctl_out *o)
{
    return o->quota ? quota_bucket_delay_ms(o->quota->bucket, o->quota->per_second) : 0;
}

bool record_fits(struct ctl_out *o, const struct meta_record *r)
{
    /* A batch ends only after the record that fills it, so it may exceed CTL_BATCH_BYTES by this much. */
    enum { RECORD_BYTES_MAX = CTL_BATCH_BYTES / 8 };
    struct bytes encoded;

    bytes_init(&encoded, o->work->heap);
    record_encode(r, &encoded);
    const bool fits = encoded.len <= RECORD_BYTES_MAX;

    bytes_drop(&encoded);
    return fits;
}

struct api_error reserve_memory(const struct image *tip, struct ctl_out *o, struct growth growth)
{
    growth.user =
        (struct growth_user){.rank = o->user.rank, .bytes = image_memory_of(tip, o->user.name) + o->reserved};
    /* A restore is checked only against the limit itself. Its users have shared the memory before, but have
     * filled it in another order, so the rules for fair shares might refuse them now. */
    if (o->is_restore)
        growth = (struct growth){.bytes = growth.bytes};
    if (!growth_fits(growth, image_memory(tip) + o->reserved, o->rules->memory_max)) {
        o->no_memory = true;
        return (struct api_error){.err = E_POLICY_VIOLATION, .text = SLICE(NO_MEMORY_TEXT)};
    }
    o->reserved += growth.bytes;
    return API_OK;
}

struct meta_record *ctl_emit(struct ctl_out *o, enum record_type type, bool glued)
{
    struct ctl_record *r = vector_add(o->work, &o->records);

    ASSERT(!glued || o->records.n > 1);
    r->glued = glued;
    r->record.type = type;
    return &r->record;
}

/* The generator is splitmix64 over the decision's seed. It is repeatable, and random enough for topic ids and
 * for spreading replicas. */
uint64_t ctl_random(struct ctl_out *o)
{
    uint64_t half[2];

    memcpy(half, o->seed, sizeof(half));
    o->drawn++;
    uint64_t z = half[o->drawn & 1] + 0x9e3779b97f4a7c15u * o->drawn;

    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

/* Returns a random UUID of version 4. As in Kafka, the id's text doesn't begin with '-', because tools would
 * take such a text for a flag. */
struct uuid ctl_random_uuid(struct ctl_out *o)
{
    struct uuid u;
    char text[UUID_TEXT_LEN + 1];

    do {
        uint64_t half[2] = {ctl_random(o), ctl_random(o)};

        memcpy(u.b, half, sizeof(u.b));
        u.b[6] = (uint8_t)((u.b[6] & 0x0f) | 0x40); /* the version */
        u.b[8] = (uint8_t)((u.b[8] & 0x3f) | 0x80); /* the variant of RFC 4122 */
        uuid_text(u, text);
    } while (text[0] == '-');
    return u;
}
