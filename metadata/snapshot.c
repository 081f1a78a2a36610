#include "metadata/snapshot.h"
#include "base/check.h"
#include "metadata/batches.h"
#include "metadata/image_check.h"
#include "proto/bigend.h"
#include "proto/schema/SnapshotFooterRecord.h"
#include "proto/schema/SnapshotHeaderRecord.h"

void snapshot_start(struct snapshot_writer *w, struct heap *h, const struct image *i,
                    const struct voters *voters)
{
    *w = (struct snapshot_writer){.records = image_records(i), .image = i, .stage = SNAPSHOT_HEAD};
    arena_init(&w->arena, h, SIZE_MAX);
    bytes_init(&w->values, h);
    w->codecs = codec_cache_new(h);
    if (voters)
        w->voters = *voters;
}

void snapshot_end(struct snapshot_writer *w)
{
    arena_drop(&w->arena);
    bytes_drop(&w->values);
    codec_cache_drop(w->codecs);
    w->stage = SNAPSHOT_DONE;
}

static struct batch_place next_batch_place(const struct snapshot_writer *w)
{
    return (struct batch_place){
        .base_offset = w->offset, .epoch = w->image->epoch, .now_ms = w->image->append_ms};
}

static void write_control_batch(struct snapshot_writer *w, enum control_type type, const struct proto_type *t,
                                const void *msg, struct bytes *out)
{
    struct batch_place at = next_batch_place(w);
    struct control_record r = control_record_of(type, t, msg, &w->arena);

    batches_write_control(&at, &r, 1, &w->arena, out);
    w->offset++;
}

/* Appends the header's batch to `out`, and then the batch with the voters, if there are any. */
static void write_header(struct snapshot_writer *w, struct bytes *out)
{
    struct SnapshotHeaderRecord head;

    proto_defaults(&SnapshotHeaderRecord_type, &head);
    head.last_contained_log_timestamp = w->image->append_ms;
    head.raft_index = w->voters.index;
    head.configuration_index = w->voters.configuration_index;
    write_control_batch(w, CONTROL_SNAPSHOT_HEADER, &SnapshotHeaderRecord_type, &head, out);
    if (w->voters.n > 0) {
        struct batch_place at = next_batch_place(w);

        voters_write_batch(&at, &w->voters, &w->arena, out);
        w->offset += voters_record_count(&w->voters);
    }
}

static void write_footer(struct snapshot_writer *w, struct bytes *out)
{
    struct SnapshotFooterRecord foot;

    proto_defaults(&SnapshotFooterRecord_type, &foot);
    write_control_batch(w, CONTROL_SNAPSHOT_FOOTER, &SnapshotFooterRecord_type, &foot, out);
}

/* Appends a batch of the image's next records to `out`, at most `max` records. Returns false if no record was
 * left. */
static bool write_data(struct snapshot_writer *w, int max, struct bytes *out)
{
    struct batch_place at = next_batch_place(w);
    size_t ends[SNAPSHOT_BATCH_MAX];
    struct meta_record r;
    int n = 0;

    w->values.len = 0;
    while (n < max && w->values.len < SNAPSHOT_BATCH_BYTES && image_records_next(&w->records, &r)) {
        record_encode(&r, &w->values);
        ends[n++] = w->values.len;
    }
    if (n == 0)
        return false;
    batches_write_data_packed(&at, bytes_slice(&w->values), ends, n, w->codecs, &w->arena, out);
    w->offset += n;
    return true;
}

bool snapshot_write_batch(struct snapshot_writer *w, int max, struct bytes *out)
{
    ASSERT(max > 0 && max <= SNAPSHOT_BATCH_MAX);
    ASSERT(w->stage != SNAPSHOT_DONE);
    arena_reset(&w->arena);
    if (w->stage == SNAPSHOT_HEAD) {
        write_header(w, out);
        w->stage = SNAPSHOT_DATA;
        return true;
    }
    if (w->stage == SNAPSHOT_DATA && write_data(w, max, out))
        return true;
    write_footer(w, out);
    w->stage = SNAPSHOT_FOOT;
    return false;
}

void snapshot_read_start(struct snapshot_reader *r, struct free_list *fl)
{
    *r = (struct snapshot_reader){.free_list = fl, .draft = image_new(fl)};
    arena_init(&r->arena, fl->heap, SIZE_MAX);
    r->codecs = codec_cache_new(fl->heap);
}

/* Reads the SnapshotHeader, which is the batch's first record. The header has the Raft indexes of the
 * snapshot, unless Kafka has written it. */
static enum err read_header(struct snapshot_reader *r, const struct batch_content *c)
{
    struct SnapshotHeaderRecord head;
    enum err err = proto_decode(&SnapshotHeaderRecord_type, 0, c->control[0].value, &r->arena, &head);

    if (err)
        return err;
    if (head.version != 0)
        return E_UNSUPPORTED_VERSION;
    if (head.configuration_index < 0 || head.configuration_index > head.raft_index)
        return E_MALFORMED;
    r->header = true;
    r->draft->append_ms = c->append_ms;
    r->voters.index = head.raft_index;
    r->voters.configuration_index = head.configuration_index;
    return E_OK;
}

/* Reads the voters, in weir's form or in Kafka's. Kafka's batch may name no voters, which is no error. */
static enum err read_voters(struct snapshot_reader *r, const struct batch_content *c)
{
    /* Reading overwrites all of r->voters, but the Raft indexes come from the header and must stay. */
    const int64_t index = r->voters.index;
    const int64_t configuration_index = r->voters.configuration_index;
    enum err err;

    if (is_kafka_voters_batch(c, &r->arena))
        err = voters_read_kafka(c, &r->arena, &r->voters);
    else
        err = voters_read(c, &r->arena, &r->voters);
    r->voters.index = index;
    r->voters.configuration_index = configuration_index;
    return err == E_NOENT ? E_OK : err;
}

struct batch_content snapshot_skip_header(const struct batch_content *c)
{
    struct batch_content rest = *c;

    if (rest.n > 0 && rest.control[0].type == CONTROL_SNAPSHOT_HEADER) {
        rest.control++;
        rest.n--;
    }
    return rest;
}

/* Reads the snapshot's first batch. Kafka puts the voters into that batch too, behind the header. */
static enum err read_first_batch(struct snapshot_reader *r, const struct batch_content *c)
{
    if (c->n <= 0 || c->control[0].type != CONTROL_SNAPSHOT_HEADER)
        return E_MALFORMED;
    const struct batch_content rest = snapshot_skip_header(c);
    const enum err err = read_header(r, c);

    if (err || rest.n == 0)
        return err;
    return read_voters(r, &rest);
}

/* Reads the footer. The image must be complete by then: no transaction is open, and no topic lacks a
 * partition. */
static enum err read_footer(struct snapshot_reader *r, const struct batch_content *c)
{
    const bool is_in_transaction = r->draft->before != NULL;

    if (c->n != 1 || c->control[0].type != CONTROL_SNAPSHOT_FOOTER)
        return E_MALFORMED;
    if (is_in_transaction || image_check_complete(r->draft, &r->arena, r->why))
        return E_MALFORMED;
    r->footer = true;
    return E_OK;
}

static enum err read_control_batch(struct snapshot_reader *r, const struct batch_content *c)
{
    if (!r->header)
        return read_first_batch(r, c);
    if (r->voters.n == 0 && is_voters_batch(c))
        return read_voters(r, c);
    return read_footer(r, c);
}

enum err snapshot_read_batch(struct snapshot_reader *r, struct slice in, size_t *used)
{
    struct batch_content c;

    arena_reset(&r->arena);
    enum err err = batches_read_packed(in, r->codecs, &r->arena, &c, used);

    if (err)
        return err;
    if (r->footer) /* nothing may follow the footer */
        return E_MALFORMED;
    if (c.is_control) {
        r->offset += c.n;
        return read_control_batch(r, &c);
    }
    if (!r->header)
        return E_MALFORMED;
    for (int i = 0; i < c.n && !err; i++)
        err = image_replay_checked(r->draft, r->free_list, &c.records[i], r->offset++, &r->arena, r->why);
    return err;
}

enum err snapshot_read_end(struct snapshot_reader *r, int64_t offset, int32_t epoch, struct image **out)
{
    arena_drop(&r->arena);
    codec_cache_drop(r->codecs);
    r->draft->offset = offset - 1;
    r->draft->epoch = epoch;
    image_seal(r->draft);
    if (!r->footer) {
        image_unref(r->draft, r->free_list);
        return E_TRUNCATED;
    }
    *out = r->draft;
    return E_OK;
}
