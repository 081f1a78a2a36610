/* Users who log in by SCRAM: DescribeUserScramCredentials and AlterUserScramCredentials. */
#include "base/containers/map.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "metadata/decide/decide.h"
#include "proto/schema/AlterUserScramCredentials.h"
#include "proto/schema/DescribeUserScramCredentials.h"

typedef struct DescribeUserScramCredentialsResponse_DescribeUserScramCredentialsResult user_result;

static void set_describe_error(struct request *r, enum err err)
{
    ((struct DescribeUserScramCredentialsResponse *)r->out)->error_code = err_wire(err);
}

static void describe_user(struct request *r, struct slice user, user_result *out)
{
    out->user = user;
    PROTO_ARRAY_NEW(&r->arena, DescribeUserScramCredentialsResponse_CredentialInfo, out->credential_infos,
                    SCRAM_SHA_512);
    out->credential_infos.n = 0;
    for (int8_t m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++) {
        const struct image_scram *s = image_scram(r->net->image, user, m);

        if (s)
            out->credential_infos.v[out->credential_infos.n++] =
                (struct DescribeUserScramCredentialsResponse_CredentialInfo){
                    .mechanism = m, .iterations = s->scram.iterations};
    }
    if (out->credential_infos.n > 0)
        return;
    out->error_code = err_wire(E_RESOURCE_NOT_FOUND);
    out->error_message = SLICE(arena_printf(
        &r->arena, "Attempt to describe a user credential that does not exist: %.*s", QUOTED(user)));
}

/* The image has a user's credentials next to each other, so the previous result shows whether the user is
 * listed already. */
static void describe_all_users(struct request *r, struct DescribeUserScramCredentialsResponse *out)
{
    struct image_scrams w = image_scrams_all(r->net->image);
    const struct image_scram *s;
    int n = 0;

    while (image_scrams_next(&w))
        n++;
    PROTO_ARRAY_NEW(&r->arena, DescribeUserScramCredentialsResponse_DescribeUserScramCredentialsResult,
                    out->results, n);
    out->results.n = 0;
    w = image_scrams_all(r->net->image);
    while ((s = image_scrams_next(&w)))
        if (out->results.n == 0 || !slice_eq(out->results.v[out->results.n - 1].user, s->scram.name))
            describe_user(r, s->scram.name, &out->results.v[out->results.n++]);
}

void describe_user_scram_credentials(struct request *r)
{
    const struct DescribeUserScramCredentialsRequest *in = r->in;
    struct DescribeUserScramCredentialsResponse *out = r->out;
    struct map seen;

    if (!cluster_authorize_or_respond(r, OP_DESCRIBE, set_describe_error))
        return;
    if (in->users.n <= 0) {
        describe_all_users(r, out);
        request_respond(r);
        return;
    }
    request_map_init(r, &seen);
    PROTO_ARRAY_NEW(&r->arena, DescribeUserScramCredentialsResponse_DescribeUserScramCredentialsResult,
                    out->results, in->users.n);
    out->results.n = 0;
    each (user, in->users) {
        user_result *u = map_get(&seen, user->name);

        if (!u) {
            u = &out->results.v[out->results.n++];
            describe_user(r, user->name, u);
            (void)map_put(&seen, u->user, u);
            continue;
        }
        u->error_code = err_wire(E_DUPLICATE_RESOURCE);
        u->error_message =
            SLICE("Cannot describe SCRAM credentials for the same user twice in a single request");
        u->credential_infos.n = 0;
    }
    map_drop(&seen);
    request_respond(r);
}

static void set_alter_error(struct request *r, enum err err)
{
    const struct AlterUserScramCredentialsRequest *in = r->in;
    struct AlterUserScramCredentialsResponse *out = r->out;
    int n = 0;

    PROTO_ARRAY_NEW(&r->arena, AlterUserScramCredentialsResponse_AlterUserScramCredentialsResult,
                    out->results, in->deletions.n + in->upsertions.n);
    each (deletion, in->deletions)
        out->results.v[n++].user = deletion->name;
    each (upsertion, in->upsertions)
        out->results.v[n++].user = upsertion->name;
    for (int i = 0; i < n; i++)
        out->results.v[i].error_code = err_wire(err);
}

void alter_user_scram_credentials(struct request *r)
{
    cluster_authorize_and_decide(r, OP_ALTER, decide_alter_scram, set_alter_error);
}
