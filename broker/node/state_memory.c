#include "broker/node/state_memory.h"
#include "base/trace.h"

enum {
    QUIET_S = 60
}; /* A refusal is logged at most this often, because a client can cause refusals at will. */
enum { ID_SHOWN_MAX = 200 };

/* Each kind of state may use 1/divisor of the memory. The coordinators' shares are small, because a node must
 * also load the state of failed brokers. */
static const struct {
    const char *name;
    int divisor;
} kinds[STATE_KINDS] = {[STATE_GROUPS] = {"groups and their offsets", 16},
                        [STATE_TRANSACTIONS] = {"transactional ids", 32},
                        [STATE_SHARE_FETCHES] = {"share sessions and their records in flight", 16},
                        [STATE_METADATA] = {"partitions, settings, ACLs, quotas and users", 4},
                        [STATE_SCHEMAS] = {"schemas", 16}};

size_t state_memory_max(struct io *io, enum state_kind kind)
{
    return (size_t)(io_memory_max(io) / kinds[kind].divisor);
}

void state_memory_report_refusal(struct state_memory *m, struct io *io, struct loop *loop,
                                 enum state_kind kind, struct slice id)
{
    m->refused_at[kind] = loop_now(loop);
    if (loop_now(loop) < m->quiet_until_ns[kind]) {
        trace_count_only(io, TR_state_memory_full);
        return;
    }
    m->quiet_until_ns[kind] = loop_now(loop) + QUIET_S * NS_PER_S;
    TRACE(io, state_memory_full, kinds[kind].name, state_memory_max(io, kind) >> 20,
          id.p ? ". The request was for " : "", (int)min(id.len, ID_SHOWN_MAX),
          id.p ? (const char *)id.p : "");
}
