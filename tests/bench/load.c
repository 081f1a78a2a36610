/* The load generator for both weir and Kafka. It uses librdkafka, which is cheap enough that the broker is the bottleneck.
 *
 *   load produce BROKERS TOPIC partitions=6 records=N size=1024 [librdkafka setting=value]…
 *   load consume BROKERS TOPIC partitions=6 records=N [setting=value]…
 *   load latency BROKERS TOPIC partitions=1 rate=1000 records=N size=1024 [setting=value]…
 *   load traffic BROKERS TOPIC partitions=12 rate=500 records=N size=200 producers=1 groups=1 topics=1 [setting=value]…
 *   load touch   BROKERS TOPIC partitions=N
 *   load transactions BROKERS TOPIC partitions=6 transactions=N records=10 size=1024 transactional.id=ID
 *
 * Prints one line of JSON. latency is an open loop: record i is due at i / rate, however slow the responses are, and its
 * latency counts from then until its acknowledgement. traffic is the same with random partitions, several producers, and a consumer in each
 * group. Each producer writes to one of TOPIC-0, TOPIC-1 and so on. It prints an empty line when its clients are connected, and begins when it has read one. */
#include <librdkafka/rdkafka.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { NS_PER_S = 1000 * 1000 * 1000, POOL_BYTES = 4 * 1024 * 1024, RUN_BYTES = 64 * 1024 };

struct load {
    rd_kafka_t *rk;
    rd_kafka_topic_t *topic;
    const char *topic_name;
    rd_kafka_conf_t *conf; /* of `rk`, for further clients */
    long partitions, records, size, rate;
    long producers, groups, topics;
    long transactions; /* of `records` records each */
    char *pool;
    size_t pool_at;
    _Atomic long acked, failed, timed; /* timed: the entries of latency_ns */
    int64_t *latency_ns;
    _Atomic bool sent_all;
};

static int64_t now_ns(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (int64_t)ts.tv_sec * NS_PER_S + ts.tv_nsec;
}

/* Replaces the C library's. librdkafka 2.0 rounds its timeouts down to whole ms, and so spins in the last one of each linger.ms. That
 * would take most of a core from the brokers. */
int poll(struct pollfd *fds, nfds_t n, int ms)
{
    enum { NAP_NS = 250 * 1000 };
    static thread_local bool spins;
    const struct timespec timeout = {ms / 1000, ms == 0 && spins ? NAP_NS : ms % 1000 * (NS_PER_S / 1000)};
    const int ready = ppoll(fds, n, ms < 0 ? NULL : &timeout, NULL);

    spins = ms == 0 && ready == 0;
    return ready;
}

static void sleep_until(int64_t ns)
{
    struct timespec ts = {.tv_sec = ns / NS_PER_S, .tv_nsec = ns % NS_PER_S};

    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &ts, NULL);
}

static void die(const char *what, const char *why)
{
    fprintf(stderr, "load: %s: %s\n", what, why);
    exit(1);
}

static void acked(rd_kafka_t *rk, const rd_kafka_message_t *m, void *opaque)
{
    struct load *l = opaque;

    (void)rk;
    if (m->err) {
        l->failed++;
        return;
    }
    if (m->_private)
        l->latency_ns[l->timed++] = now_ns() - (int64_t)(intptr_t)m->_private;
    l->acked++;
}

/* Fills a buffer with words in random order. They compress to about a third, like natural text. */
static char *pool_new(void)
{
    char words[512][12], *pool = malloc(POOL_BYTES + 12);
    uint64_t x = 88172645463325252u;

    for (int i = 0; i < 512; i++) {
        for (int k = 0; k < 12; k++) {
            x ^= x << 13, x ^= x >> 7, x ^= x << 17;
            words[i][k] = (char)('a' + x % 26);
        }
    }
    for (size_t at = 0; at < POOL_BYTES;) {
        x ^= x << 13, x ^= x >> 7, x ^= x << 17;
        size_t len = 3 + (x >> 16) % 8;
        memcpy(pool + at, words[x % 512], len);
        pool[at + len] = ' ';
        at += len + 1;
    }
    return pool;
}

static const void *payload(struct load *l)
{
    if (l->pool_at + (size_t)l->size > POOL_BYTES)
        l->pool_at = l->pool_at % 997;
    const void *p = l->pool + l->pool_at;
    l->pool_at += (size_t)l->size;
    return p;
}

static void send_one(struct load *l, int32_t partition, int64_t due)
{
    while (rd_kafka_produce(l->topic, partition, 0, (void *)payload(l), (size_t)l->size, NULL, 0,
                            (void *)(intptr_t)due) != 0) {
        if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL)
            die("produce", rd_kafka_err2str(rd_kafka_last_error()));
        if (l->latency_ns)
            die("produce", "the open loop's queue is full");
        rd_kafka_poll(l->rk, 5);
    }
}

/* Waits for the acknowledgement of one record, so that the client has its metadata and connections. */
static void warm_up(struct load *l)
{
    int64_t *latency_ns = l->latency_ns;

    l->latency_ns = NULL;
    send_one(l, 0, 0);
    while (l->acked + l->failed == 0)
        rd_kafka_poll(l->rk, 100);
    if (l->failed)
        die("the first record", "was refused");
    l->acked = 0;
    l->latency_ns = latency_ns;
}

static void produce(struct load *l)
{
    long run = RUN_BYTES / l->size > 0 ? RUN_BYTES / l->size : 1;

    warm_up(l);
    int64_t start = now_ns();
    for (long i = 0; i < l->records; i++) {
        send_one(l, (int32_t)(i / run % l->partitions), 0);
        if (i % 1024 == 0)
            rd_kafka_poll(l->rk, 0);
    }
    while (l->acked + l->failed < l->records)
        rd_kafka_poll(l->rk, 100);
    double s = (double)(now_ns() - start) / NS_PER_S;
    printf("{\"acked\": %ld, \"failed\": %ld, \"seconds\": %.3f, \"bytes\": %ld}\n", l->acked, l->failed, s,
           l->acked * l->size);
}

static void *poll_acks(void *arg)
{
    struct load *l = arg;

    while (!l->sent_all || l->acked + l->failed < l->records)
        rd_kafka_poll(l->rk, 100);
    return NULL;
}

static int by_value(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

static void print_latencies(int64_t *v, long n)
{
    qsort(v, (size_t)n, sizeof(int64_t), by_value);
    printf("\"p50_ms\": %.3f, \"p99_ms\": %.3f, \"max_ms\": %.3f}\n", (double)v[n / 2] / 1e6,
           (double)v[n * 99 / 100] / 1e6, (double)v[n - 1] / 1e6);
}

static void latency(struct load *l)
{
    pthread_t poller;

    for (int32_t p = 0; p < l->partitions; p++) /* the first record also creates the partition's directory */
        send_one(l, p, 0);
    while (l->acked + l->failed < l->partitions)
        rd_kafka_poll(l->rk, 100);
    l->acked = 0;
    l->latency_ns = calloc((size_t)l->records, sizeof(int64_t));
    if (!l->latency_ns || pthread_create(&poller, NULL, poll_acks, l) != 0)
        die("latency", "no memory");
    int64_t start = now_ns() + NS_PER_S / 10;
    for (long i = 0; i < l->records; i++) {
        int64_t due = start + i * NS_PER_S / l->rate;

        sleep_until(due);
        send_one(l, (int32_t)(i % l->partitions), due);
    }
    l->sent_all = true;
    pthread_join(poller, NULL);
    if (l->acked == 0)
        die("latency", "nothing was acknowledged");
    printf("{\"acked\": %ld, \"failed\": %ld, ", l->acked, l->failed);
    print_latencies(l->latency_ns, l->acked);
}

/* ---- traffic ---- */

struct follower {
    struct load *load;
    rd_kafka_t *rk;
    pthread_t thread;
    _Atomic long at_end; /* how often it has reached the end of a partition before the first record */
    int64_t *delay_ns;   /* of each record, from when it was due */
};

static void *follow(void *arg)
{
    struct follower *f = arg;

    for (long n = 0; n < f->load->records;) {
        rd_kafka_message_t *m = rd_kafka_consumer_poll(f->rk, 1000);
        int64_t due;

        if (m && !m->err && m->key_len == sizeof(due)) {
            memcpy(&due, m->key, sizeof(due));
            f->delay_ns[n++] = now_ns() - due;
        } else if (m && m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
            f->at_end++;
        }
        if (m)
            rd_kafka_message_destroy(m);
    }
    return NULL;
}

static rd_kafka_t *client_new(rd_kafka_type_t type, rd_kafka_conf_t *conf)
{
    char why[256];
    rd_kafka_t *rk = rd_kafka_new(type, conf, why, sizeof(why));

    if (!rk)
        die("start", why);
    return rk;
}

static void set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char why[256];

    if (rd_kafka_conf_set(conf, name, value, why, sizeof(why)) != RD_KAFKA_CONF_OK)
        die(name, why);
}

static const char *numbered_topic(const struct load *l, long number)
{
    static char name[256];

    snprintf(name, sizeof(name), "%s-%ld", l->topic_name, number % l->topics);
    return name;
}

static void follower_start(struct follower *f, struct load *l, long number)
{
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_conf_t *conf = rd_kafka_conf_dup(l->conf);
    char group[64];

    snprintf(group, sizeof(group), "%lld-%ld", (long long)now_ns(), number);
    set(conf, "group.id", group);
    set(conf, "enable.partition.eof", "true");
    set(conf, "log_level", "3"); /* it would warn of the producers' settings */
    *f = (struct follower){.load = l, .rk = client_new(RD_KAFKA_CONSUMER, conf)};
    f->delay_ns = calloc((size_t)l->records, sizeof(int64_t));
    rd_kafka_poll_set_consumer(f->rk);
    for (long i = 0; i < l->topics; i++)
        rd_kafka_topic_partition_list_add(topics, numbered_topic(l, i), RD_KAFKA_PARTITION_UA);
    if (!f->delay_ns || rd_kafka_subscribe(f->rk, topics) || pthread_create(&f->thread, NULL, follow, f) != 0)
        die("a consumer", "didn't start");
}

static void *poll_for_ever(void *rk)
{
    for (;;)
        rd_kafka_poll(rk, 1000);
    return NULL;
}

static rd_kafka_topic_t *producer_start(struct load *l, long number)
{
    rd_kafka_t *rk = client_new(RD_KAFKA_PRODUCER, rd_kafka_conf_dup(l->conf));
    rd_kafka_topic_t *topic = rd_kafka_topic_new(rk, numbered_topic(l, number), NULL);
    pthread_t poller;

    if (!topic || pthread_create(&poller, NULL, poll_for_ever, rk) != 0)
        die("a producer", "didn't start");
    return topic;
}

static void await_acks(const struct load *l, long n)
{
    while (l->acked + l->failed < n)
        sleep_until(now_ns() + NS_PER_S / 100);
}

/* Each producer sends a record to each of the first partitions, and so has its id and a connection to every leader. */
static void connect_producers(struct load *l, rd_kafka_topic_t **producers)
{
    const long partitions = l->partitions < 12 ? l->partitions : 12;

    for (long i = 0; i < l->producers * partitions; i++) {
        l->topic = producers[i / partitions];
        send_one(l, (int32_t)(i % partitions), 0);
    }
    await_acks(l, l->producers * partitions);
    l->acked = 0;
}

static void traffic(struct load *l)
{
    rd_kafka_topic_t **producers = calloc((size_t)l->producers, sizeof(*producers));
    struct follower *followers = calloc((size_t)l->groups, sizeof(*followers));

    for (long i = 0; i < l->producers; i++)
        producers[i] = producer_start(l, i);
    connect_producers(l, producers);
    for (long i = 0; i < l->groups; i++)
        follower_start(&followers[i], l, i);
    for (long i = 0; i < l->groups; i++)
        while (followers[i].at_end < l->topics * l->partitions)
            sleep_until(now_ns() + NS_PER_S / 100);
    l->latency_ns = calloc((size_t)l->records, sizeof(int64_t));
    if (!l->latency_ns)
        die("traffic", "no memory");
    if (puts("") == EOF || fflush(stdout) == EOF || getchar() == EOF)
        die("traffic", "nobody is listening");
    int64_t start = now_ns();
    for (long i = 0; i < l->records; i++) {
        int64_t due = start + i * NS_PER_S / l->rate;

        sleep_until(due);
        if (rd_kafka_produce(producers[i % l->producers], (int32_t)(random() % l->partitions), 0,
                             (void *)payload(l), (size_t)l->size, &due, sizeof(due),
                             (void *)(intptr_t)due) != 0)
            die("produce", rd_kafka_err2str(rd_kafka_last_error()));
    }
    await_acks(l, l->records);
    if (l->failed)
        die("traffic", "records were refused");
    for (long i = 0; i < l->groups; i++)
        pthread_join(followers[i].thread, NULL);
    qsort(followers[0].delay_ns, (size_t)l->records, sizeof(int64_t), by_value);
    printf("{\"consumed_p50_ms\": %.3f, \"consumed_p99_ms\": %.3f, ",
           (double)followers[0].delay_ns[l->records / 2] / 1e6,
           (double)followers[0].delay_ns[l->records * 99 / 100] / 1e6);
    print_latencies(l->latency_ns, l->acked);
}

/* ---- the other modes ---- */

static void must(const char *what, rd_kafka_error_t *error)
{
    if (error)
        die(what, rd_kafka_error_string(error));
}

/* Runs transactions one after the other, and measures how long each commit call takes. */
static void transactions(struct load *l)
{
    int64_t *commit_ns = calloc((size_t)l->transactions, sizeof(int64_t));

    if (!commit_ns)
        die("transactions", "no memory");
    must("init", rd_kafka_init_transactions(l->rk, 60000));
    int64_t start = now_ns();
    for (long i = 0; i < l->transactions; i++) {
        must("begin", rd_kafka_begin_transaction(l->rk));
        for (long r = 0; r < l->records; r++)
            send_one(l, (int32_t)((i + r) % l->partitions), 0);
        int64_t at = now_ns();
        must("commit", rd_kafka_commit_transaction(l->rk, 60000));
        commit_ns[i] = now_ns() - at;
    }
    double s = (double)(now_ns() - start) / NS_PER_S;
    printf("{\"acked\": %ld, \"failed\": %ld, \"seconds\": %.3f, ", l->acked, l->failed, s);
    print_latencies(commit_ns, l->transactions);
}

static void touch(struct load *l)
{
    int64_t start = now_ns();

    l->size = 100;
    for (int32_t p = 0; p < l->partitions; p++)
        send_one(l, p, 0);
    while (l->acked + l->failed < l->partitions)
        rd_kafka_poll(l->rk, 100);
    printf("{\"acked\": %ld, \"failed\": %ld, \"seconds\": %.3f}\n", l->acked, l->failed,
           (double)(now_ns() - start) / NS_PER_S);
}

static void consume(struct load *l)
{
    rd_kafka_topic_partition_list_t *all = rd_kafka_topic_partition_list_new((int)l->partitions);
    rd_kafka_queue_t *queue = rd_kafka_queue_get_consumer(l->rk);
    rd_kafka_message_t *got[1000];
    int64_t start = 0, bytes = 0;
    long records = 0;

    for (int32_t p = 0; p < l->partitions; p++)
        rd_kafka_topic_partition_list_add(all, l->topic_name, p)->offset = RD_KAFKA_OFFSET_BEGINNING;
    rd_kafka_resp_err_t err = rd_kafka_assign(l->rk, all);
    if (err)
        die("assign", rd_kafka_err2str(err));
    while (records < l->records) {
        ssize_t n = rd_kafka_consume_batch_queue(queue, 1000, got, 1000);
        for (ssize_t i = 0; i < n; i++) {
            if (!got[i]->err && !start)
                start = now_ns();
            records += !got[i]->err;
            bytes += got[i]->err ? 0 : (int64_t)got[i]->len;
            rd_kafka_message_destroy(got[i]);
        }
    }
    printf("{\"records\": %ld, \"bytes\": %ld, \"seconds\": %.3f}\n", records, (long)bytes,
           (double)(now_ns() - start) / NS_PER_S);
    rd_kafka_queue_destroy(queue);
    rd_kafka_topic_partition_list_destroy(all);
}

/* Applies a name=value argument, which is either an option of this program or a librdkafka setting. */
static void option(struct load *l, rd_kafka_conf_t *conf, char *arg)
{
    const struct {
        const char *name;
        long *to;
    } ours[] = {{"partitions", &l->partitions},
                {"records", &l->records},
                {"size", &l->size},
                {"rate", &l->rate},
                {"producers", &l->producers},
                {"groups", &l->groups},
                {"topics", &l->topics},
                {"transactions", &l->transactions}};
    char *value = strchr(arg, '=');

    if (!value)
        die(arg, "name=value was expected");
    *value++ = 0;
    for (size_t i = 0; i < sizeof(ours) / sizeof(ours[0]); i++) {
        if (strcmp(arg, ours[i].name) == 0) {
            *ours[i].to = atol(value);
            return;
        }
    }
    set(conf, arg, value);
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(struct load *l);
    } modes[] = {{"produce", produce}, {"consume", consume}, {"latency", latency},
                 {"traffic", traffic}, {"touch", touch},     {"transactions", transactions}};
    struct load l = {.partitions = 1,
                     .size = 1024,
                     .rate = 1000,
                     .producers = 1,
                     .groups = 1,
                     .topics = 1,
                     .pool = pool_new()};
    rd_kafka_conf_t *conf = rd_kafka_conf_new();

    if (argc < 4)
        die("arguments", "MODE BROKERS TOPIC name=value…");
    bool consumer = strcmp(argv[1], "consume") == 0;
    l.topic_name = argv[3];
    set(conf, "bootstrap.servers", argv[2]);
    set(conf, "broker.address.family", "v4");
    if (consumer) {
        set(conf, "group.id", "bench");
        set(conf, "enable.auto.commit", "false");
    } else {
        rd_kafka_conf_set_dr_msg_cb(conf, acked);
        set(conf, "queue.buffering.max.messages", "1000000");
    }
    rd_kafka_conf_set_opaque(conf, &l);
    for (int i = 4; i < argc; i++)
        option(&l, conf, argv[i]);
    l.conf = rd_kafka_conf_dup(conf);
    l.rk = client_new(consumer ? RD_KAFKA_CONSUMER : RD_KAFKA_PRODUCER, conf);
    if (!consumer && strcmp(argv[1], "traffic") != 0 &&
        !(l.topic = rd_kafka_topic_new(l.rk, l.topic_name, NULL)))
        die("topic", rd_kafka_err2str(rd_kafka_last_error()));
    for (size_t i = 0; i < sizeof(modes) / sizeof(modes[0]); i++) {
        if (strcmp(argv[1], modes[i].name) == 0) {
            modes[i].run(&l);
            fflush(stdout);
            _Exit(0); /* a consumer in a group that doesn't exist takes seconds to leave it */
        }
    }
    die(argv[1], "unknown");
}
