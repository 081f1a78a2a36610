/* The core of the schema registry, with the records of another registry and the requests of brokers. It must be able to read all that it
 * writes, and to encode each response. While all records are its own, compaction changes nothing.
 *
 *     input   lines; the first byte of each says what the rest is
 *
 * FUZZ_CANARY: a reader that assumes that no version of another registry has references. */
#include "base/text/text.h"
#include "fuzz.h"
#include "proto/schema/Registry.h"
#include "tests/unit/broker/services/registry/registry_world.h"

enum line_kind { LINE_RECORD, LINE_REQUEST, LINE_ENCODED_REQUEST, LINE_COMPACTION, LINE_KINDS };

/* Eight bytes choose a request. What follows them replaces its text, its references and its subject. */
static struct RegistryRequest read_request(struct registry_world *w, struct slice line)
{
    const size_t n = slice_head(line, sizeof(uint64_t)).len;
    uint64_t choices = 0;

    memcpy(&choices, line.p, n);
    line = slice_of(line.p + n, line.len - n);

    struct RegistryRequest in = registry_world_any_request(w, choices);
    struct slice *const texts[] = {&in.text, &in.references, &in.subject};

    for (int i = 0; i < 3 && line.len > 0; i++)
        slice_cut(&line, '\t', texts[i]);
    return in;
}

static void append_record(struct registry_world *w, struct slice line)
{
    struct slice key = SLICE_NULL;

    slice_cut(&line, '\t', &key);
    (void)registry_world_append(
        w, (struct logged_record){.key = key, .value = line.len > 0 ? line : SLICE_NULL});
#ifdef FUZZ_CANARY
    REQUEST(w, LIST, .with_text = true);
    ASSERT(w->out.entries.n == 0 || w->out.entries.v[0].references.len == 0);
#endif
}

static void send_request(struct registry_world *w, struct RegistryRequest in)
{
    struct bytes encoded = {.heap = w->heap};

    registry_world_request(w, in);
    ASSERT(proto_encode(&RegistryResponse_type, RegistryResponse_type.versions.last, &w->out, &encoded,
                        NULL) == E_OK);
    bytes_drop(&encoded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    struct registry_world w = {.memory_max = 32 << 10};
    struct slice rest = slice_of(data, len), line;
    bool has_foreign_records = false;

    registry_world_init(&w);
    while (slice_cut(&rest, '\n', &line) && line.len > 0) {
        const enum line_kind kind = line.p[0] % LINE_KINDS;
        struct RegistryRequest in = {0};

        line = slice_of(line.p + 1, line.len - 1);
        has_foreign_records |= kind == LINE_RECORD;
        if (kind == LINE_RECORD)
            append_record(&w, line);
        else if (kind == LINE_REQUEST)
            send_request(&w, read_request(&w, line));
        else if (kind == LINE_ENCODED_REQUEST && !proto_decode(&RegistryRequest_type, 0, line, &w.arena, &in))
            send_request(&w, in);
        else if (kind == LINE_COMPACTION && !has_foreign_records)
            registry_world_compact(&w, w.log.n - (int)line.len);
    }
    registry_world_drop(&w);
    return 0;
}

/* The fuzzer would hardly find valid records without examples. The record has the members of all types. */
static void add_example_record(struct bytes *out, uint64_t bits)
{
    static const char *const types[] = {"SCHEMA",        "SCHEMA", "SCHEMA", "DELETE_SUBJECT",
                                        "CLEAR_SUBJECT", "CONFIG", "MODE",   "NOOP"};
    static const char *const subjects[] = {"\"a\"", "\"b\"", "\"weir\"", "null"};
    static const char *const members[] = {"\"deleted\":true",
                                          "\"ruleSet\":{\"r\":[1.5]}",
                                          "\"schemaType\":\"JSON\"",
                                          "\"defaultRuleSet\":{}",
                                          "\"references\":[{\"name\":\"n\",\"subject\":\"a\",\"version\":1}]",
                                          "\"mode\":\"IMPORT\"",
                                          "\"compatibilityLevel\":\"FULL\"",
                                          "\"format\":1,\"lastId\":2147483646"};

    bytes_printf(out, "%c{\"keytype\":\"%s\",\"subject\":%s,\"version\":%d,\"magic\":%d}", LINE_RECORD,
                 types[bits & 7], subjects[bits >> 3 & 3], (int)(bits >> 5 & 3), (int)(bits >> 7 & 1));
    if (bits >> 8 & 7)
        bytes_printf(out, "\t{\"id\":%d,\"version\":2,\"schema\":\"x\",%s}", (int)(bits >> 11 & 7),
                     members[bits >> 14 & 7]);
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    if (seed % 8 > 2)
        return LLVMFuzzerMutate(data, len, max);

    const uint64_t bits = test_random_next(&(struct test_random){seed});
    struct heap *heap = heap_new(true);
    struct bytes input = {.heap = heap};

    bytes_add(&input, data, len);
    if (len > 0 && data[len - 1] != '\n')
        bytes_add(&input, "\n", 1);
    if (seed % 8 == 0) {
        add_example_record(&input, bits);
    } else {
        *bytes_more(&input, 1) = LINE_REQUEST;
        bytes_add(&input, &bits, sizeof(bits));
    }
    len = slice_head(bytes_slice(&input), max).len;
    memcpy(data, input.p, len);
    heap_drop(heap);
    return len;
}
