/* Consumes numbers, doubles them and produces them, in transactions: loop BOOTSTRAP FROM TO. After an error or a rebalance it begins
 * anew. */
#include <librdkafka/rdkafka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { RECORDS_MAX = 500, WAIT_MS = 100 };

/* What was consumed but not yet committed is consumed again by the next owner, so a transaction that is open then mustn't commit. */
static void on_rebalance(rd_kafka_t *in, rd_kafka_resp_err_t what,
                         rd_kafka_topic_partition_list_t *partitions, void *revoked)
{
    bool assigned = what == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;

    rd_kafka_assign(in, assigned ? partitions : NULL);
    *(bool *)revoked = !assigned;
}

static rd_kafka_t *client_new(rd_kafka_type_t type, const char *const (*settings)[2], bool *revoked)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    char why[512] = "";

    if (revoked) {
        rd_kafka_conf_set_opaque(conf, revoked);
        rd_kafka_conf_set_rebalance_cb(conf, on_rebalance);
    }
    bool ok = true;
    for (; ok && (*settings)[0]; settings++) {
        ok = rd_kafka_conf_set(conf, (*settings)[0], (*settings)[1], why, sizeof(why)) == RD_KAFKA_CONF_OK;
    }
    rd_kafka_t *client = ok ? rd_kafka_new(type, conf, why, sizeof(why)) : NULL;
    if (!client) {
        fprintf(stderr, "%s\n", why);
        exit(1);
    }
    return client;
}

/* False if the transaction, or its producer, has to begin anew. */
static bool worked(rd_kafka_error_t *error)
{
    if (error) {
        fprintf(stderr, "%s\n", rd_kafka_error_string(error));
        rd_kafka_error_destroy(error);
        return false;
    }
    return true;
}

static bool send_double(rd_kafka_t *out, const char *to, const rd_kafka_message_t *m)
{
    char value[32] = "", doubled[32];

    memcpy(value, m->payload, m->len < sizeof(value) ? m->len : sizeof(value) - 1);
    int len = snprintf(doubled, sizeof(doubled), "%ld", 2 * strtol(value, NULL, 10));
    return !rd_kafka_producev(out, RD_KAFKA_V_TOPIC(to), RD_KAFKA_V_PARTITION(m->partition),
                              RD_KAFKA_V_KEY(m->key, m->key_len), RD_KAFKA_V_VALUE(doubled, (size_t)len),
                              RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END);
}

/* One transaction: the records that are there, and how far they reach. */
static bool process(rd_kafka_t *in, rd_kafka_t *out, const char *to, const bool *revoked)
{
    rd_kafka_message_t *m = rd_kafka_consumer_poll(in, WAIT_MS);
    if (!m) {
        return true;
    }
    bool ok = worked(rd_kafka_begin_transaction(out));
    for (int n = 0; m; m = ok && ++n < RECORDS_MAX ? rd_kafka_consumer_poll(in, 0) : NULL) {
        ok = ok && (m->err || send_double(out, to, m)); /* an error here is news; the consumer goes on */
        rd_kafka_message_destroy(m);
    }
    rd_kafka_topic_partition_list_t *reached = NULL;
    ok = ok && !*revoked && !rd_kafka_assignment(in, &reached) && !rd_kafka_position(in, reached);
    rd_kafka_consumer_group_metadata_t *member = rd_kafka_consumer_group_metadata(in);
    ok = ok && worked(rd_kafka_send_offsets_to_transaction(out, reached, member, -1)) &&
         worked(rd_kafka_commit_transaction(out, -1));
    if (reached) {
        rd_kafka_topic_partition_list_destroy(reached);
    }
    rd_kafka_consumer_group_metadata_destroy(member);
    return ok;
}

static void run(const char *bootstrap, const char *from, const char *to)
{
    const char *const producer[][2] = {
        {"bootstrap.servers", bootstrap}, {"transactional.id", to}, {NULL, NULL}};
    const char *const consumer[][2] = {{"bootstrap.servers", bootstrap},  {"group.id", to},
                                       {"auto.offset.reset", "earliest"}, {"enable.auto.commit", "false"},
                                       {"session.timeout.ms", "6000"},    {NULL, NULL}};
    bool revoked = false;
    rd_kafka_t *out = client_new(RD_KAFKA_PRODUCER, producer, NULL);
    rd_kafka_t *in = client_new(RD_KAFKA_CONSUMER, consumer, &revoked);
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);

    rd_kafka_topic_partition_list_add(topics, from, RD_KAFKA_PARTITION_UA);
    if (worked(rd_kafka_init_transactions(out, -1)) && !rd_kafka_subscribe(in, topics)) {
        while (process(in, out, to, &revoked)) {}
    }
    rd_kafka_topic_partition_list_destroy(topics);
    rd_kafka_consumer_close(in);
    rd_kafka_destroy(in);
    rd_kafka_destroy(out);
}

int main(int argc, char **argv)
{
    while (argc == 4) {
        run(argv[1], argv[2], argv[3]);
    }
    return 2;
}
