#include "broker/request/held_files.h"
#include "broker/request/internal.h"

/* Requests may hold 1/8 of the file descriptors. Connections have 1/2 and 1/16 (limits.c, listener.c), and
 * logs 1/4. */
enum { FILES_PART = 8 };

struct held_files *request_held_files(struct request *r)
{
    struct held_files *h = &container_of(r, struct net_request, r)->files;

    h->account = request_account(r);
    h->accounts = r->net->node->accounts;
    h->max = (size_t)io_files_max(r->net->node->io) / FILES_PART;
    return h;
}

bool held_files_may_add(const struct held_files *h, bool is_first)
{
    struct growth g = {.bytes = 1, .is_new = !is_first};

    if (!h || (is_first && account_rank(h->account) != USER_ORDINARY))
        return true;
    g.user = account_growth_user(h->account, ACCOUNT_FILES);
    return growth_fits(g, accounts_used(h->accounts, ACCOUNT_FILES), h->max);
}

void held_files_add(struct held_files *h, int n)
{
    if (!h || n == 0)
        return;
    h->n += n;
    account_charge(h->account, ACCOUNT_FILES, n);
}
