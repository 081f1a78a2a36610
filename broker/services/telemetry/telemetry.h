/* The clients that have asked this broker for their subscription, Kafka's rules for their requests, and the limits on what they push.
 * Pure: the time is an argument, in monotonic milliseconds.
 *
 * Loop:   the monitor's. A broker without a monitor requests no metrics, and uses its first serving loop.
 * Memory: at most `clients_max` clients, and `bytes_max` for their series.
 * Always:
 *  1. A client is a user and an instance id. So no user can change, throttle or terminate the client of another.
 *  2. Each series has the labels user, client_instance_id, client_id, client_software_name and client_software_version.
 *  3. At a limit, the user who has the most gives way. Anonymous clients count as one user for each IP address.
 *  4. A client is forgotten three intervals after its last request, but not within a minute. After its terminating push,
 *     it stays for that minute, so that Prometheus can read its last values. */
#pragma once
#include "broker/services/telemetry/series.h"
#include "broker/services/telemetry/subscription.h"

enum { TELEMETRY_CLIENTS_MAX = 16384 };
size_t telemetry_bytes_max(uint64_t node_memory);

struct telemetry;
struct telemetry *telemetry_new(struct heap *heap, uint64_t seed, size_t clients_max, size_t bytes_max);
void telemetry_drop(struct telemetry *t); /* NULL is fine */

/* Decides a GetTelemetrySubscriptions request. `s` is the client's current subscription.
 * E_THROTTLING_QUOTA_EXCEEDED: the request is too early. */
enum err telemetry_subscribe(struct telemetry *t, const struct client_identity *client,
                             const struct subscription *s, int64_t now);

struct push {
    bool terminating;
    enum err err; /* what is wrong with its subscription id or its payload */
    struct samples samples;
};
/* Decides a PushTelemetry request, and stores its samples.
 * E_INVALID_REQUEST: the client has terminated. E_THROTTLING_QUOTA_EXCEEDED: the push is too early. Else push->err. */
enum err telemetry_push(struct telemetry *t, const struct client_identity *client,
                        const struct subscription *s, const struct push *push, int64_t now);

void telemetry_begin_scrape(struct telemetry *t, struct scrape *scrape, int64_t now);

struct telemetry_numbers {
    size_t clients, series, bytes;
    uint64_t refused_pushes, dropped_samples, evicted_clients;
};
struct telemetry_numbers telemetry_numbers(struct telemetry *t, int64_t now);

/* The clients that have the same client id and software, and haven't terminated. */
struct client_summary {
    /* Valid until the next call of a function here. */
    struct slice client_id, software_name, software_version;
    int instances;
    int pushing;     /* instances that have series */
    int64_t seen_at; /* the last request */
};
struct client_summaries {
    VECTOR(struct client_summary); /* sorted by client id */
};
struct client_summaries telemetry_summarize(const struct telemetry *t, struct arena *a);
