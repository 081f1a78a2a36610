#include "tools/metadata/reader.h"
#include "config/config.h"
#include "proto/bigend.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/UserScramCredentialRecord.h"
#include "tools/dump/dump.h"
#include <inttypes.h>
#include <stdlib.h>

void meta_reader_open(struct meta_reader *r, struct tool *t, struct meta_source *source)
{
    *r = (struct meta_reader){.t = t, .source = source, .codecs = codec_cache_new(t->heap)};
    arena_init(&r->arena, t->heap, SIZE_MAX);
}

void meta_reader_close(struct meta_reader *r)
{
    if (r->in_batch)
        record_iter_close(&r->it);
    r->source->close(r->source);
    codec_cache_drop(r->codecs);
    arena_drop(&r->arena);
}

/* Sets r->why and returns false. The message is allocated from the tool's arena, so it outlives the
 * reader. */
static bool set_read_error(struct meta_reader *r, const char *what, enum err err)
{
    struct arena *a = &r->t->arena;

    if (err && r->source->why) {
        r->why = r->source->why;
        return false;
    }
    r->torn = err == E_TRUNCATED && !r->in_batch;
    r->why = arena_printf(a, "%s, position %" PRId64 ": %s", r->batch.where ?: "the source",
                          r->batch.position, what);
    if (err)
        r->why = arena_printf(a, "%s: %s", r->why, err_text(err));
    return false;
}

/* Reads the next batch and starts to iterate over its records. False at the end, or after an error, which
 * sets r->why. */
static bool batch_begin(struct meta_reader *r)
{
    enum err err = r->source->next(r->source, &r->batch);

    if (err == E_EOF)
        return false;
    if (err)
        return set_read_error(r, r->batch.position ? "there is no complete batch here" : "can't be read",
                              err);
    if (!batch_crc_ok(&r->batch.view))
        return set_read_error(r, "the checksum of the batch is wrong", E_OK);
    arena_reset(&r->arena);
    record_iter_open(&r->it, r->t->heap, r->codecs, &r->batch.view, META_RECORD_MAX);
    r->in_batch = true;
    r->seen = 0;
    return true;
}

static bool batch_end(struct meta_reader *r)
{
    record_iter_close(&r->it);
    r->in_batch = false;
    if (r->seen != r->batch.view.last_offset_delta + 1)
        return set_read_error(r, "the batch doesn't have a record for each of its offsets", E_OK);
    return true;
}

static enum err item_decode(struct meta_reader *r, struct meta_item *i)
{
    if (i->is_control)
        return i->key.len >= 4 ? E_OK : E_MALFORMED;
    if (!i->value.p)
        return E_MALFORMED;
    return record_message_decode(i->value, &r->arena, &i->message);
}

bool meta_reader_next(struct meta_reader *r, struct meta_item *out)
{
    struct record rec;
    enum err err = E_EOF;

    while (!r->why) {
        if (!r->in_batch && !batch_begin(r))
            return false;
        err = record_next(&r->it, &rec);
        if (err != E_EOF)
            break;
        if (!batch_end(r))
            return false;
    }
    if (r->why)
        return false;
    if (err)
        return set_read_error(r, "a record can't be read", err);
    if (rec.offset_delta != r->seen++)
        return set_read_error(r, "the offsets in the batch aren't consecutive", E_OK);
    *out = (struct meta_item){.batch = r->batch,
                              .offset = rec.offset,
                              .time_ms = rec.timestamp,
                              .epoch = r->batch.view.leader_epoch,
                              .first = rec.offset_delta == 0,
                              .last = rec.offset == r->batch.view.last_offset,
                              .is_control = r->batch.view.attributes & BATCH_CONTROL,
                              .key = rec.key,
                              .value = rec.value};
    err = item_decode(r, out);
    if (err)
        return set_read_error(
            r, arena_printf(&r->t->arena, "the record at offset %" PRId64 " can't be decoded", rec.offset),
            err);
    return true;
}

/* ---- converting and printing records ---- */

static int endpoint_order(const void *a, const void *b)
{
    return slice_cmp(((const struct endpoint *)a)->name, ((const struct endpoint *)b)->name);
}

static int feature_order(const void *a, const void *b)
{
    return slice_cmp(((const struct feature_range *)a)->name, ((const struct feature_range *)b)->name);
}

/* Sorts endpoints and feature ranges. Kafka keeps them in hash maps, so their order in its records varies. */
static void registration_sort(const struct endpoint *endpoints, int32_t n_endpoints,
                              const struct feature_range *features, int32_t n_features)
{
    qsort((void *)endpoints, (size_t)n_endpoints, sizeof(*endpoints), endpoint_order);
    qsort((void *)features, (size_t)n_features, sizeof(*features), feature_order);
}

bool meta_item_record(const struct meta_item *i, struct arena *a, struct meta_record *out)
{
    struct record_register_broker *b = &out->register_broker;
    struct record_register_controller *c = &out->register_controller;

    if (i->is_control || record_of_message(&i->message, a, out))
        return false;
    if (out->type == RECORD_REGISTER_BROKER)
        registration_sort(b->endpoints, b->n_endpoints, b->features, b->n_features);
    if (out->type == RECORD_REGISTER_CONTROLLER)
        registration_sort(c->endpoints, c->n_endpoints, c->features, c->n_features);
    return true;
}

enum control_type meta_control_type(const struct meta_item *i)
{
    return (enum control_type)get_be16(i->key.p + 2);
}

const char *meta_item_where(const struct meta_item *i, struct arena *a)
{
    return arena_printf(a, "%s, position %" PRId64 ", offset %" PRId64, i->batch.where, i->batch.position,
                        i->offset);
}

const char *meta_item_name(const struct meta_item *i, struct arena *a)
{
    struct bytes name;

    if (i->is_control) {
        switch (meta_control_type(i)) {
        case CONTROL_LEADER_CHANGE:
            return "LeaderChange";
        case CONTROL_SNAPSHOT_HEADER:
            return "SnapshotHeader";
        case CONTROL_SNAPSHOT_FOOTER:
            return "SnapshotFooter";
        case CONTROL_KRAFT_VERSION:
            return "KRaftVersion";
        case CONTROL_KRAFT_VOTERS:
            return "KRaftVoters";
        }
        return arena_printf(a, "Control(%d)", get_be16(i->key.p + 2));
    }
    bytes_init(&name, a->heap);
    record_message_name(&i->message, &name);
    const char *out = arena_str(a, bytes_slice(&name));
    bytes_drop(&name);
    return out;
}

/* Appends the JSON of a control record, without the name that `weir dump` prints before it. */
static void print_control_json(const struct meta_item *i, struct arena *a, struct bytes *out)
{
    struct bytes text;

    bytes_init(&text, a->heap);
    dump_control(i->key, i->value, a, &text);
    const uint8_t *brace = memchr(text.p, '{', text.len);
    if (brace)
        bytes_add(out, brace, text.len - (size_t)(brace - text.p));
    else
        bytes_printf(out, "{}");
    bytes_drop(&text);
}

/* Returns the record, or a copy of it without its secrets. */
static const void *without_secrets(const struct record_message *m, struct arena *a)
{
    if (m->schema == &ConfigRecord_type) {
        struct ConfigRecord *c = memcpy(arena_alloc(a, sizeof(*c)), m->v, sizeof(*c));

        c->value = config_value_for_log((enum config_resource)c->resource_type, c->name, c->value);
        return c;
    }
    if (m->schema == &UserScramCredentialRecord_type) {
        struct UserScramCredentialRecord *c = memcpy(arena_alloc(a, sizeof(*c)), m->v, sizeof(*c));

        c->salt = c->stored_key = c->server_key = SLICE("");
        return c;
    }
    return m->v;
}

void meta_item_json(const struct meta_item *i, struct arena *a, struct bytes *out)
{
    if (i->is_control)
        print_control_json(i, a, out);
    else
        proto_json(i->message.schema, i->message.version, without_secrets(&i->message, a), out);
}
