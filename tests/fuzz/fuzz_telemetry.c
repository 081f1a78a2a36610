/* The payload of PushTelemetry: decompressed, decoded, stored twice, and scraped. The samples keep the promises of payload.h.
 *
 *     input   a byte for the codec, then the payload
 *
 * FUZZ_CANARY: a reader that assumes that the labels of a sample are short. */
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "broker/services/telemetry/series.h"
#include "fuzz.h"
#include "tests/wire/otlp.h"
#include <limits.h>
#include <math.h>

enum { CODECS = CODEC_ZSTD + 1, BYTES_MAX = 64 * 1024 };
#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

static void check_labels(char *at)
{
    for (const char *previous = "A"; *at; at++) {
        const char *name = at + 1;

        ASSERT(*at == ',' && *name != '_');
        at += 1 + strspn(name, NAME_BYTES);
        ASSERT(at[0] == '=' && at[1] == '"' && at[2] != '"');
        *at = '\1'; /* sorts before any letter */
        at[1] = '\0';
        ASSERT(strcmp(previous, name) < 0 && strcmp(name, "user\1") != 0);
        previous = name;
        for (at += 2; *at != '"'; at += *at == '\\' ? 2 : 1)
            ASSERT((uint8_t)*at >= ' ' && (*at != '\\' || strchr("\\\"n", at[1])));
    }
}

static void check_sample(const struct sample *s, struct arena *a)
{
    const char *name = arena_str(a, s->name);

#ifdef FUZZ_CANARY
    ASSERT(s->labels.len < 64);
#endif
    ASSERT(strstr(name, "kafka_client_") == name && strspn(name, NAME_BYTES) == s->name.len);
    ASSERT(s->is_counter == (strcmp(name + s->name.len - strlen("_total"), "_total") == 0));
    ASSERT(isfinite(s->value) && (s->value >= 0 || !s->is_counter) && utf8_ok(s->labels));
    check_labels(arena_str(a, s->labels));
}

static void store_and_scrape(struct heap *h, const struct samples *samples)
{
    struct series_set set = {.labels = SLICE("{user=\"a\"")};
    struct series_table table;
    struct scrape scrape;
    struct bytes text;

    list_init(&set.series);
    bytes_init(&text, h);
    series_table_init(&table, h, 1);
    for (int i = 0; i < 2; i++)
        series_replace(&table, &set, samples, BYTES_MAX);
    scrape_begin(&scrape, &table);
    while (scrape_write_next(&scrape, &text, 1))
        ASSERT(text.len <= set.bytes && set.bytes <= BYTES_MAX);
    scrape_end(&scrape);
    series_clear(&table, &set);
    series_table_drop(&table);
    bytes_drop(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    if (len == 0)
        return 0;
    const struct payload p = {.bytes = slice_of(data + 1, len - 1),
                              .codec = data[0] % CODECS,
                              .bytes_max = BYTES_MAX,
                              .requested = {.v = &SLICE("*"), .n = 1}};
    struct heap *h = heap_new(false);
    struct codec_cache *codecs = codec_cache_new(h);
    struct samples samples;
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    if (payload_decode(&p, codecs, &a, &samples) == E_OK) {
        for (int i = 0; i < samples.n; i++)
            check_sample(&samples.v[i], &a);
        store_and_scrape(h, &samples);
    }
    arena_drop(&a);
    codec_cache_drop(codecs);
    heap_drop(h);
    return 0;
}

/* protobuf-c isn't instrumented, so the fuzzer needs examples: valid payloads with mutated texts. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    char texts[4][300] = {"org.apache.kafka.a.total", "topic", "t", "user"};
    const enum codec codec = seed / 16 % 16 < CODECS ? seed / 16 % 16 : CODEC_NONE;
    struct bytes plain, input;

    if (seed % 16 != 0)
        return LLVMFuzzerMutate(data, len, max);
    struct heap *h = heap_new(true);
    struct codec_cache *codecs = codec_cache_new(h);
    bytes_init(&plain, h);
    bytes_init(&input, h);
    for (unsigned i = 0; i < 4; i++) {
        LLVMFuzzerMutate((uint8_t *)texts[i], strlen(texts[i]), sizeof(texts[i]) - 1);
        otlp_add(&plain, &(struct otlp_metric){
                             texts[0], (seed / 256 + i) % 4, i, {texts[1], texts[2], texts[3], "x"}, "g"});
    }
    *bytes_more(&input, 1) = (uint8_t)codec;
    codec_compress(codecs, codec, INT_MIN, bytes_slice(&plain), &input);
    len = slice_head(bytes_slice(&input), max).len;
    memcpy(data, input.p, len);
    codec_cache_drop(codecs);
    heap_drop(h);
    return len;
}
