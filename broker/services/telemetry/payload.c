#include "broker/services/telemetry/payload.h"
#include "base/text/prometheus.h"
#include "base/text/text.h"
#include "otlp.pb-c.h"
#include "proto/protobuf.h"
#include <inttypes.h>
#include <math.h>
#include <stdio.h>

/* The limit on protobuf-c's memory, for each byte of the payload. The payloads of real clients need less than
 * half of this limit. */
enum { DECODED_PER_BYTE = 32, DECODED_MIN = 4096 };
enum { TEMPORALITY_DELTA = 1 };

struct decoder {
    const struct prefixes *requested;
    struct arena *arena;
    struct samples *out;
    size_t points; /* seen so far */
    size_t bytes;  /* of the samples' texts */
    struct bytes text;
};

struct labels {
    int n;
    struct label {
        char name[SAMPLE_TEXT_MAX + 1];
        const Otlp__Value *value;
    } v[SAMPLE_LABELS_MAX]; /* sorted by name */
};

static bool has_prefix(struct slice s, struct slice prefix)
{
    return slice_eq(slice_head(s, prefix.len), prefix);
}

static bool is_letter(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/* Replaces all but letters and digits by underscores. */
static void copy_as_name(char *to, struct slice from)
{
    for (size_t i = 0; i < from.len; i++)
        to[i] = is_letter(from.p[i]) || (from.p[i] >= '0' && from.p[i] <= '9') ? (char)from.p[i] : '_';
}

/* ---- labels ---- */

static bool is_reserved_label(const char *name)
{
    static const char reserved[][24] = {"user",
                                        "client_instance_id",
                                        "client_id",
                                        "client_software_name",
                                        "client_software_version",
                                        "job",
                                        "instance",
                                        "le",
                                        "quantile"};

    for (size_t i = 0; i < sizeof(reserved) / sizeof(reserved[0]); i++)
        if (strcmp(name, reserved[i]) == 0)
            return true;
    return !is_letter((uint8_t)name[0]);
}

/* Adds the attributes as labels, but leaves out those whose names are reserved or taken. Returns false if the
 * attributes exceed a limit. */
static bool labels_add(struct labels *labels, Otlp__Attribute *const *attributes, size_t n)
{
    if (n > (size_t)(SAMPLE_LABELS_MAX - labels->n))
        return false;
    for (size_t i = 0; i < n; i++) {
        const struct slice key = slice_of(attributes[i]->key.data, attributes[i]->key.len);
        struct label label = {.value = attributes[i]->value};
        int at = 0;

        if (key.len > SAMPLE_TEXT_MAX)
            return false;
        copy_as_name(label.name, key);
        if (!label.value || is_reserved_label(label.name))
            continue;
        while (at < labels->n && strcmp(labels->v[at].name, label.name) < 0)
            at++;
        if (at < labels->n && strcmp(labels->v[at].name, label.name) == 0)
            continue;
        memmove(&labels->v[at + 1], &labels->v[at], (size_t)(labels->n++ - at) * sizeof(label));
        labels->v[at] = label;
    }
    return true;
}

/* Appends a label with its value as text. Returns false if the value is too long. */
static bool label_write(struct bytes *to, const struct label *label)
{
    const Otlp__Value *v = label->value;
    char number[32] = "";
    struct slice text;

    if (v->kind_case == OTLP__VALUE__KIND_AS_BOOL)
        snprintf(number, sizeof(number), "%s", v->as_bool ? "true" : "false");
    else if (v->kind_case == OTLP__VALUE__KIND_AS_INT)
        snprintf(number, sizeof(number), "%" PRId64, v->as_int);
    else if (v->kind_case == OTLP__VALUE__KIND_AS_DOUBLE)
        snprintf(number, sizeof(number), "%g", v->as_double);
    text =
        v->kind_case == OTLP__VALUE__KIND_AS_TEXT ? slice_of(v->as_text.data, v->as_text.len) : SLICE(number);
    if (text.len > SAMPLE_TEXT_MAX)
        return false;
    if (text.len > 0) /* for Prometheus, an empty label is the same as none */
        prometheus_write_label(to, label->name, text);
    return true;
}

/* ---- samples ---- */

/* Appends the metric's name for Prometheus. A suffix makes sure that just the counters end with _total. */
static void name_write(struct bytes *to, struct slice name, bool is_counter)
{
    const struct slice standard = SLICE("org.apache.kafka."), total = SLICE("_total");

    if (has_prefix(name, standard))
        name = slice_of(name.p + standard.len, name.len - standard.len);
    bytes_printf(to, "kafka_client_");
    copy_as_name((char *)bytes_more(to, name.len), name);
    if (slice_eq(slice_of(to->p + to->len - total.len, total.len), total) != is_counter)
        bytes_printf(to, "%s", is_counter ? "_total" : "_value");
}

static bool is_requested(const struct prefixes *requested, struct slice name)
{
    for (int i = 0; i < requested->n; i++)
        if (has_prefix(name, requested->v[i]) || slice_is(requested->v[i], "*"))
            return true;
    return false;
}

/* Adds a sample for one data point. Returns false if the point has to be dropped. */
static bool point_add(struct decoder *d, const Otlp__Resource *resource, const Otlp__Metric *metric,
                      const Otlp__Point *point)
{
    const struct slice name = slice_of(metric->name.data, metric->name.len);
    struct sample s = {.value = point->value_case == OTLP__POINT__VALUE_AS_INT ? (double)point->as_int
                                                                               : point->as_double,
                       .is_counter = metric->sum && metric->sum->is_monotonic,
                       .is_delta = metric->sum && metric->sum->temporality == TEMPORALITY_DELTA};

    if (!isfinite(s.value)) /* Java's average of no measurements: there is nothing to show */
        return true;
    if (++d->points > POINTS_MAX || d->bytes > SAMPLES_BYTES_MAX)
        return false;
    if (name.len == 0 || name.len > SAMPLE_TEXT_MAX || !is_requested(d->requested, name))
        return false;
    if (s.is_counter && s.value < 0)
        return false;

    struct labels labels = {0};
    if (!labels_add(&labels, point->attributes, point->n_attributes) ||
        (resource && !labels_add(&labels, resource->attributes, resource->n_attributes)))
        return false;
    d->text.len = 0;
    name_write(&d->text, name, s.is_counter);
    s.name.len = d->text.len;

    bool fits = true;
    for (int i = 0; i < labels.n && fits; i++)
        fits = label_write(&d->text, &labels.v[i]);
    d->bytes += d->text.len; /* even for a point that is dropped, so that the limit bounds the work */
    if (!fits)
        return false;
    s.name.p = arena_copy(d->arena, bytes_slice(&d->text)).p;
    s.labels = slice_of(s.name.p + s.name.len, d->text.len - s.name.len);
    *vector_add(d->arena, d->out) = s;
    return true;
}

static void scope_add(struct decoder *d, const Otlp__Resource *resource, const Otlp__ScopeMetrics *scope)
{
    for (size_t i = 0; i < scope->n_metrics; i++) {
        const Otlp__Metric *metric = scope->metrics[i];
        const Otlp__Points *points = metric->sum ? metric->sum : metric->gauge;

        d->out->dropped += !points;
        for (size_t k = 0; points && k < points->n_points; k++)
            d->out->dropped += !point_add(d, resource, metric, points->points[k]);
    }
}

static enum err message_add(struct decoder *d, struct slice bytes)
{
    const Otlp__MetricsData *data;
    struct arena decoded;

    arena_init(&decoded, d->arena->heap, DECODED_MIN + DECODED_PER_BYTE * bytes.len);
    data = protobuf_decode(&otlp__metrics_data__descriptor, bytes, &decoded);
    for (size_t i = 0; data && i < data->n_resources; i++)
        for (size_t k = 0; k < data->resources[i]->n_scopes; k++)
            scope_add(d, data->resources[i]->resource, data->resources[i]->scopes[k]);
    arena_drop(&decoded);
    return data ? E_OK : E_INVALID_RECORD;
}

static enum err decompress(const struct payload *p, struct codec_cache *codecs, struct bytes *to)
{
    struct codec_stream *stream = codec_open(codecs, p->codec, p->bytes);
    struct slice piece;
    enum err err;

    while (!(err = codec_next(stream, &piece)) && piece.len > 0 && piece.len <= p->bytes_max - to->len)
        bytes_add(to, piece.p, piece.len);
    codec_close(stream);
    if (err)
        return E_INVALID_RECORD;
    return piece.len > 0 ? E_TELEMETRY_TOO_LARGE : E_OK;
}

enum err payload_decode(const struct payload *p, struct codec_cache *codecs, struct arena *a,
                        struct samples *out)
{
    struct decoder d = {.requested = &p->requested, .arena = a, .out = out};
    struct bytes plain;
    enum err err;

    *out = (struct samples){0};
    bytes_init(&plain, a->heap);
    bytes_init(&d.text, a->heap);
    err = decompress(p, codecs, &plain);
    if (!err && plain.len > 0)
        err = message_add(&d, bytes_slice(&plain));
    bytes_drop(&plain);
    bytes_drop(&d.text);
    return err;
}
