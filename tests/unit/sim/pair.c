#include "pair.h"
#include <stdlib.h>

struct pair *current_pair;

static void sent(struct out *out, enum err err)
{
    CHECK(!current_pair->sent && !current_pair->sender_closed);
    current_pair->sent = true;
    current_pair->sent_err = err;
}

static void sender_open(struct sock *sock)
{
    struct pair *p = current_pair;

    p->opened = true;
    p->part = (struct part){.mem = slice_of(p->bytes, BYTES)};
    p->out = (struct out){.v = &p->part, .n = 1, .done = sent};
    sock_send(sock, &p->out);
    CHECK(!p->sent); /* the callback never runs inside sock_send() */
    if (p->close_when_sent)
        sock_close(sock);
}

static struct slice no_buffer(struct sock *sock)
{
    return slice_of(current_pair->bytes, 0);
}

static void never_received(struct sock *sock, size_t len)
{
    CHECK(false);
}

static void sender_closed(struct sock *sock, enum err why)
{
    CHECK(!current_pair->sender_closed);
    CHECK(current_pair->sent || !current_pair->opened);
    current_pair->sender_closed = true;
    current_pair->sender_why = why;
}

static void reader_open(struct sock *sock)
{
}

static struct slice reader_buffer(struct sock *sock)
{
    struct pair *p = current_pair;

    CHECK(!p->reader_closed);
    return slice_of(p->got + p->n_got, p->read_max - p->n_got);
}

static void reader_received(struct sock *sock, size_t len)
{
    CHECK(len > 0);
    current_pair->n_got += len;
}

static void reader_closed(struct sock *sock, enum err why)
{
    current_pair->reader_closed = true;
    current_pair->reader_why = why;
}

static const struct sock_ops sender_ops = {sender_open, no_buffer, never_received, sender_closed};
static const struct sock_ops reader_ops = {reader_open, reader_buffer, reader_received, reader_closed};

static void on_arrived(struct listener *l, int ticket, const struct addr *peer)
{
    CHECK_EQ(peer->ip[15], 1);
    current_pair->adopted = true;
    sock_adopt(current_pair->loop[2], &current_pair->reader, &reader_ops, ticket);
}

void pair_listen_now(struct loop *loop, void *arg)
{
    struct addr at = sim_addr(2, PORT);

    current_pair->loop[2] = loop;
    current_pair->listener.arrived = on_arrived;
    CHECK_OK(sock_listen(loop, &current_pair->listener, &at));
}

void pair_dial_now(struct loop *loop, void *arg)
{
    struct addr to = sim_addr(2, PORT);

    sock_dial(loop, &current_pair->sender, &sender_ops, &to);
}

static void resume_reading(struct loop *loop, void *arg)
{
    current_pair->read_max = BYTES + 1; /* one extra byte, so that the reader sees EOF */
    sock_resume_reading(&current_pair->reader);
}

void pair_begin(struct pair *p, uint64_t seed)
{
    *p = (struct pair){
        .s = sim_new(seed), .bytes = malloc(BYTES), .got = malloc(BYTES + 1), .read_max = BYTES};
    current_pair = p;
    for (int i = 0; i < BYTES; i++)
        p->bytes[i] = (uint8_t)(i * 2654435761u >> 13);
    p->io[1] = sim_node(p->s, 1);
    p->io[2] = sim_node(p->s, 2);
}

void pair_end(struct pair *p)
{
    sim_drop(p->s);
    free(p->bytes);
    free(p->got);
}

void pair_dial(struct pair *p)
{
    CHECK(sim_call(p->s, p->io[2], LOOP_NET, pair_listen_now, p));
    CHECK(sim_call(p->s, p->io[1], LOOP_NET, pair_dial_now, p));
}

void pair_run_ms(struct pair *p, int64_t ms)
{
    (void)sim_run(p->s, NULL, NULL, ms * 1000000);
}

void pair_resume_reading(struct pair *p)
{
    CHECK(sim_call(p->s, p->io[2], LOOP_NET, resume_reading, p));
}
