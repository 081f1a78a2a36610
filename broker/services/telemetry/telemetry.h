/* Tracks the clients that push their metrics to this broker (KIP-714). It applies Kafka's rules to their
 * GetTelemetrySubscriptions and PushTelemetry requests, and limits how much they may push. This code does no
 * I/O. The caller passes the time in, as monotonic milliseconds.
 *
 * Loop:   the monitor's loop. A broker without a monitor requests no metrics, and runs this code on its first
 *         serving loop.
 * Memory: at most `clients_max` clients, and `bytes_max` for their series.
 * Always:
 * 1. A client is identified by its user and its instance id together. So no user can change, throttle or
 *    terminate another user's client.
 * 2. Each series has the labels user, client_instance_id, client_id, client_software_name and
 *    client_software_version.
 * 3. When a limit is reached, room is made at the cost of the user who has the most. Anonymous clients count
 *    as one user for each IP address.
 * 4. A client is forgotten three push intervals after its last request, but at the earliest after a minute.
 *    After its terminating push, a client stays for that minute, so that Prometheus can read the last
 *    values. */
#pragma once
#include "broker/services/telemetry/series.h"
#include "broker/services/telemetry/subscription.h"

enum { TELEMETRY_CLIENTS_MAX = 16384 };
size_t telemetry_bytes_max(uint64_t node_memory);

struct telemetry;
struct telemetry *telemetry_new(struct heap *heap, uint64_t seed, size_t clients_max, size_t bytes_max);
void telemetry_drop(struct telemetry *t); /* `t` may be NULL */

/* Decides a GetTelemetrySubscriptions request. `s` is the client's current subscription. Returns
 * E_THROTTLING_QUOTA_EXCEEDED if the request comes too early. */
enum err telemetry_subscribe(struct telemetry *t, const struct client_identity *client,
                             const struct subscription *s, int64_t now);

struct push {
    bool terminating;
    enum err err; /* the error, if the push has a wrong subscription id or a bad payload */
    struct samples samples;
};
/* Decides a PushTelemetry request, and stores its samples. Returns E_INVALID_REQUEST if the client has
 * already sent its terminating push, and E_THROTTLING_QUOTA_EXCEEDED if the push comes too early. Otherwise
 * returns push->err. */
enum err telemetry_push(struct telemetry *t, const struct client_identity *client,
                        const struct subscription *s, const struct push *push, int64_t now);

void telemetry_begin_scrape(struct telemetry *t, struct scrape *scrape, int64_t now);

struct telemetry_numbers {
    size_t clients, series, bytes;
    uint64_t refused_pushes, dropped_samples, evicted_clients;
};
struct telemetry_numbers telemetry_numbers(struct telemetry *t, int64_t now);

/* A summary of all client instances that have the same client id and software, and haven't terminated. */
struct client_summary {
    /* These texts are valid until the next call of any telemetry_*() function. */
    struct slice client_id, software_name, software_version;
    int instances;
    int pushing;     /* instances whose pushed metrics are stored */
    int64_t seen_at; /* the time of the last request */
};
struct client_summaries {
    VECTOR(struct client_summary); /* sorted by client id */
};
struct client_summaries telemetry_summarize(const struct telemetry *t, struct arena *a);
