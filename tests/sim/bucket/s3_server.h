/* A server that speaks S3, for the simulator. http_call() reaches it directly, without TCP. It belongs to no node, so it outlives them all.
 *
 *     struct s3_server *server = s3_server_new(sim);      // and give the nodes S3_SERVER_SETTINGS
 *     s3_server_faults(server)->error_ppm = 50000;
 *
 * Keys:   it has one bucket. With these settings, a key is "<cluster id>/<name>".
 * Thread: call everything here from anywhere. It takes no virtual time, and meets no fault.
 * Always: no random fault changes or removes a stored object; only a test does. Lists are in no useful order. */
#pragma once
#include "tests/sim/sim.h"

#define S3_SERVER_ENDPOINT "http://s3.test"
#define S3_SERVER_BUCKET   "weir"
/* Elements for an array of strings. */
#define S3_SERVER_SETTINGS                                                                                   \
    "bucket.url=s3://" S3_SERVER_BUCKET, "bucket.endpoint=" S3_SERVER_ENDPOINT, "bucket.access.key=tester",  \
        "bucket.secret.key=secret"

struct s3_server;
struct s3_server *s3_server_new(struct sim *s); /* without faults */
void s3_server_drop(
    struct s3_server *server); /* when the simulation runs no more; before or after sim_drop() */

/* Probabilities are per request. All zero: no faults. */
struct s3_faults {
    struct sim_range latency; /* each way, on top of the network's */
    struct sim_range stall;   /* of a slow or a late request, and of a delayed object */
    uint32_t slow_ppm;        /* the response stalls, perhaps beyond the client's timeout */
    uint32_t error_ppm; /* 500 or 503, before or after the effect. A copy may also get 200 with an error */
    uint32_t lost_ppm;  /* the request takes effect, and the connection breaks */
    uint32_t late_ppm;  /* the connection breaks, and the request takes effect after a stall */
    uint32_t
        damage_ppm; /* an object comes with a flipped bit, cut short, or as another one; a list is cut short */
    uint32_t list_damage_ppm;    /* a list has a flipped bit, which may hide a name: lists have no checksum */
    uint32_t request_damage_ppm; /* the body of a PUT arrives with a flipped bit */
    uint32_t
        delay_ppm; /* a new object is acknowledged, and stays hidden for a stall, as in a replica of the bucket */
    int page_max; /* a page of a list has from 0 to this many names; 0: it has 1,000 */
};
struct s3_faults *s3_server_faults(struct s3_server *server); /* change them at any time */

enum s3_outage { S3_UP, S3_REFUSES, S3_SILENT };
enum { S3_ALL_NODES = 0 };
void s3_server_outage(struct s3_server *server, int node, enum s3_outage outage);
/* A PUT after which the objects would have more than `bytes` is refused, with 507 XMinioStorageFull or 403 QuotaExceeded. -1: no limit. */
void s3_server_limit(struct s3_server *server, int64_t bytes);
int64_t s3_server_bytes(const struct s3_server *server); /* of all objects */
/* Ends all random faults and outages, and the limit. Returns the time by which the late requests have taken effect, and the delayed
 * objects have appeared. */
int64_t s3_server_calm(struct s3_server *server);
/* Returns when the server last deceived a client without an error, or when it will: by a list with a flipped bit, by a late request, or by a
 * delayed object. */
int64_t s3_server_last_deceit(const struct s3_server *server);

struct s3_object {
    const char *key;
    struct slice content; /* a test may damage it */
    int writer;           /* the node; 0: s3_server_put() */
    int64_t written_at;   /* sim_now() */
    int64_t hidden_until; /* until then no request finds it, but a DELETE removes it */
    bool is_archived;     /* lists say GLACIER, and a GET or a copy gets 403 InvalidObjectState */
};
/* An object is valid until it is replaced or removed. Each change renumbers them. */
int s3_server_count(const struct s3_server *server);
const struct s3_object *s3_server_at(const struct s3_server *server, int index);
const struct s3_object *s3_server_find(const struct s3_server *server, const char *key); /* NULL: none */
void s3_server_put(struct s3_server *server, const char *key, struct slice content);
void s3_server_remove(struct s3_server *server, const char *key); /* so the bucket loses it */
/* These two do nothing if there is no such object. A PUT replaces the object with an ordinary one. */
void s3_server_archive(struct s3_server *server, const char *key, bool is_archived);
void s3_server_hide(struct s3_server *server, const char *key, int64_t until_ns);

/* Applies a lifecycle rule once, to the objects with that prefix that were written before that time. Returns their number. */
enum s3_rule { S3_EXPIRE, S3_ARCHIVE };
int s3_server_apply_rule(struct s3_server *server, enum s3_rule rule, const char *prefix, int64_t before_ns);

enum s3_action { S3_PUT /* also a copy */, S3_REMOVE, S3_GET, S3_LIST };
/* Runs just before a node's request takes effect. A list has its prefix as the key. Only S3_PUT has content. It must change no object. */
typedef void (*s3_hook)(void *arg, int node, enum s3_action action, const char *key, struct slice content);
void s3_server_watch(struct s3_server *server, s3_hook hook, void *arg);
