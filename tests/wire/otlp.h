/* Writes OpenTelemetry's MetricsData without protobuf-c, so that the numbers in proto/otlp.proto are checked too. */
#pragma once
#include "base/mem.h"

enum otlp_kind { OTLP_GAUGE, OTLP_DELTA, OTLP_CUMULATIVE, OTLP_HISTOGRAM };

struct otlp_metric {
    const char *name;
    enum otlp_kind kind;
    double value;
    const char *attributes[8]; /* key, value, key, value … */
    const char *group_id;      /* an attribute of its resource; NULL: none */
};

/* Turns the bytes from `begin` on into a field with that number. */
static inline void otlp_wrap(struct bytes *b, size_t begin, int field)
{
    const size_t len = b->len - begin;
    uint8_t head[8] = {(uint8_t)(field << 3 | 2)};
    size_t n = 1, rest = len;

    for (; rest > 127; rest >>= 7)
        head[n++] = (uint8_t)(rest | 128);
    head[n++] = (uint8_t)rest;
    bytes_more(b, n);
    memmove(b->p + begin + n, b->p + begin, len);
    memcpy(b->p + begin, head, n);
}

static inline void otlp_add_text(struct bytes *b, const char *text)
{
    bytes_add(b, text, strlen(text));
    otlp_wrap(b, b->len - strlen(text), 1);
}

static inline void otlp_add_attribute(struct bytes *b, int field, const char *key, const char *value)
{
    const size_t begin = b->len;

    otlp_add_text(b, value);
    otlp_wrap(b, begin, 2);
    otlp_add_text(b, key);
    otlp_wrap(b, begin, field);
}

/* Adds a resource with one metric that has one point, as Java's clients do. */
static inline void otlp_add(struct bytes *b, const struct otlp_metric *m)
{
    const bool is_sum = m->kind == OTLP_DELTA || m->kind == OTLP_CUMULATIVE;
    size_t begin = b->len, resource;

    *bytes_more(b, 1) = 4 << 3 | 1;
    bytes_add(b, &m->value, sizeof(m->value));
    for (int i = 0; i < 8 && m->attributes[i]; i += 2)
        otlp_add_attribute(b, 7, m->attributes[i], m->attributes[i + 1]);
    otlp_wrap(b, begin, 1);
    if (is_sum)
        bytes_add(b, (uint8_t[]){2 << 3, (uint8_t)m->kind, 3 << 3, true}, 4);
    otlp_wrap(b, begin, is_sum ? 7 : m->kind == OTLP_GAUGE ? 5 : 9);
    otlp_add_text(b, m->name);
    otlp_wrap(b, begin, 2);
    otlp_wrap(b, begin, 2);
    resource = b->len;
    if (m->group_id)
        otlp_add_attribute(b, 1, "group_id", m->group_id);
    otlp_wrap(b, resource, 1);
    otlp_wrap(b, begin, 1);
}
