/* Producers and consumers for the `cluster` scenario. They use partitions whose only replica is on one broker. Acknowledged records must
 * be on its disk after each crash, and are read back after each phase of faults. */
#include "cluster_world.h"
#include "tests/sim/tally.h"

void cworld_records(struct world *w)
{
    struct clients *c;
    uint32_t among = w->brokers;

    if (sim_below(w->s, 3))
        return;
    for (int n = (int)sim_below(w->s, (uint64_t)__builtin_popcount(among)); n > 0; n--)
        among &= among - 1;
    w->keeper = __builtin_ctz(among);
    c = w->records = clients_new(w->s, RECORDS, w->keeper);
    clients_use_one_broker(c);
    admin_clients_spare(w->clients, w->keeper);
    clients_add_topic(c, "durable", 1, "log.durable=true,segment.ms=1900");
    clients_add_topic(c, "plain", 1, "segment.ms=1500");
    clients_add_producer(c, clients_history(c, "durable", 0), -1, true);
    clients_add_producer(c, clients_history(c, "plain", 0), 1, false);
    clients_add_reader(c, "durable");
    clients_add_reader(c, "plain");
    clients_add_admin(c);
    clients_start(c);
}

void cworld_records_check(struct world *w, int i, bool power)
{
    struct history *histories;
    bool torn;

    for (int k = w->records && i == w->keeper ? clients_histories(w->records, &histories) : 0; k > 0; k--)
        (void)history_check_disk(&histories[k - 1], w->s, i, w->nodes[i]->n_dirs, power, &torn);
}

void cworld_records_clock(struct world *w, int i)
{
    if (w->records && i == w->keeper)
        clients_clock(w->records, sim_wall_ms(w->s, i) - sim_wall_ms(w->s, RECORDS));
}
