#include "broker/services/share/leader/dead_letter_batch.h"
#include "base/containers/vector.h"

enum {
    LETTERS_MAX = 500,
    BATCH_BYTES = 512 << 10,    /* only a batch with one letter is larger */
    UNPACKED_BYTES = 128 << 20, /* the most that Produce lets a batch unpack to */
    /* Upper bounds for the lengths and deltas that a batch adds to each record, and to each header. */
    RECORD_FRAMING = 32,
    HEADER_FRAMING = 4
};

/* Reads the original records from their batches, forwards only. */
struct original_reader {
    struct heap *heap;
    struct codec_cache *codecs;
    struct slice rest;
    struct batch_view batch;
    struct record_iter records;
    bool is_open;
    struct record record; /* the last one that was read */
    enum err err;         /* of that read */
};

static void close_batch(struct original_reader *r)
{
    if (r->is_open)
        record_iter_close(&r->records);
    r->is_open = false;
}

/* Advances to the record at `offset`. Returns E_EOF if that offset is after all batches, and E_NOENT if the
 * record is gone or can't be decoded. */
static enum err seek_original(struct original_reader *r, int64_t offset)
{
    while (r->batch.last_offset < offset) {
        close_batch(r);
        if (batch_next(&r->rest, &r->batch))
            return E_EOF;
    }
    if (!r->is_open) {
        record_iter_open(&r->records, r->heap, r->codecs, &r->batch, UNPACKED_BYTES);
        r->is_open = true;
        r->err = record_next(&r->records, &r->record);
    }
    while (!r->err && r->record.offset < offset)
        r->err = record_next(&r->records, &r->record);
    return !r->err && r->record.offset == offset ? E_OK : E_NOENT;
}

static struct slice number_text(struct arena *a, int64_t n)
{
    const char *text = arena_printf(a, "%lld", (long long)n);

    return SLICE(text);
}

/* Returns a letter with only its headers. Tools match the two messages, so they are Kafka's. */
static struct batch_record make_letter(const struct dead_letter_batch *b, const struct dead_range *range,
                                       int64_t offset, struct arena *a)
{
    const char *message =
        range->rejected ? "Offset rejected by client." : "Offset delivery count exceeded the threshold.";
    const struct batch_header headers[] = {
        {SLICE("__dlq.errors.topic"), b->topic},
        {SLICE("__dlq.errors.partition"), number_text(a, b->partition)},
        {SLICE("__dlq.errors.offset"), number_text(a, offset)},
        {SLICE("__dlq.errors.group"), b->group_id},
        {SLICE("__dlq.errors.delivery.count"), number_text(a, range->delivery_count)},
        {SLICE("__dlq.errors.message"), SLICE(message)},
    };

    return (struct batch_record){.timestamp = b->timestamp,
                                 .headers = memcpy(arena_alloc(a, sizeof(headers)), headers, sizeof(headers)),
                                 .headers_n = sizeof(headers) / sizeof(headers[0])};
}

static size_t letter_size(const struct batch_record *letter)
{
    size_t size = RECORD_FRAMING + letter->key.len + letter->value.len;

    for (int32_t i = 0; i < letter->headers_n; i++)
        size += HEADER_FRAMING + letter->headers[i].key.len + letter->headers[i].value.len;
    return size;
}

/* The letters that are collected for one batch. */
struct letters {
    struct dead_letter_batch *batch;
    struct original_reader *reader; /* NULL if no keys and values are copied */
    struct arena arena;
    VECTOR(struct batch_record);
    size_t bytes;
};

/* Adds the letter for the record at `offset`, with the record's key and value if they can be copied. Returns
 * false if the letter has to wait for the next batch. The first letter is always added, so that each batch
 * makes progress. */
static bool add_letter(struct letters *l, const struct dead_range *range, int64_t offset)
{
    struct dead_letter_batch *b = l->batch;
    struct batch_record letter = make_letter(b, range, offset, &l->arena);
    enum err err = l->reader ? seek_original(l->reader, offset) : E_OK;
    const char *why_not_copied = err ? "the record is no longer in its partition" : NULL;

    if (l->reader && !err) {
        letter.key = l->reader->record.key;
        letter.value = l->reader->record.value;
        if (BATCH_HEAD + letter_size(&letter) > b->bytes_max) {
            letter.key = letter.value = SLICE_NULL;
            why_not_copied = "the record is too large. Read it from its partition, and raise "
                             "max.message.bytes of the dead-letter topic";
        }
    }
    l->bytes += letter_size(&letter);
    /* Half of the limit stays free, because the topic's compression may enlarge the batch. */
    const bool is_full = l->n == LETTERS_MAX || l->bytes > BATCH_BYTES || l->bytes > b->bytes_max / 2;
    const bool is_beyond_originals = err == E_EOF; /* the next write reads on from this record */
    if (l->n > 0 && (is_full || is_beyond_originals))
        return false;
    if (why_not_copied) {
        b->why_not_copied = why_not_copied;
        b->not_copied_offset = offset;
    }
    letter.key = arena_copy(&l->arena, letter.key);
    letter.value = arena_copy(&l->arena, letter.value);
    *vector_add(&l->arena, l) = letter;
    return true;
}

void dead_letter_batch_build(struct dead_letter_batch *b, struct slice originals, struct codec_cache *codecs)
{
    struct original_reader reader = {
        .heap = b->bytes.heap, .codecs = codecs, .rest = originals, .batch.last_offset = -1};
    struct letters letters = {.batch = b, .reader = originals.p ? &reader : NULL, .bytes = BATCH_HEAD};
    struct batch_spec spec;

    arena_init(&letters.arena, b->bytes.heap, SIZE_MAX);
    for (int i = 0; i < b->ranges_n; i++) {
        struct dead_range *range = &b->ranges[i];
        int64_t offset = range->first_offset;

        while (offset <= range->last_offset && add_letter(&letters, range, offset))
            offset++;
        if (offset <= range->last_offset) { /* the batch ends here; cutting the ranges also ends this loop */
            range->last_offset = offset - 1;
            b->ranges_n = offset > range->first_offset ? i + 1 : i;
        }
    }
    close_batch(&reader);
    batch_spec_init(&spec);
    spec.v = letters.v;
    spec.n = letters.n;
    batch_build(NULL, &spec, &b->bytes);
    arena_drop(&letters.arena);
}
