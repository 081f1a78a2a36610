/* Decides AlterUserScramCredentials, which sets and deletes the SCRAM credentials of users. The client sends
 * the salted password, and the metadata stores only keys that are derived from that password. As in Kafka, a
 * request may name a user only once, even for different mechanisms. */
#include "base/crypto/crypto.h"
#include "metadata/decide/decide.h"
#include "metadata/mentions.h"
#include "proto/records/RemoveUserScramCredentialRecord.h"
#include "proto/records/UserScramCredentialRecord.h"
#include "proto/schema/AlterUserScramCredentials.h"

enum { ITERATIONS_MIN = 4096, ITERATIONS_MAX = 16384 }; /* as in Kafka */
enum { USER_MAX = 1000, SALT_MAX = 1024 };              /* in bytes */

typedef struct AlterUserScramCredentialsRequest_ScramCredentialUpsertion upsertion;

/* The result for one user whom the request names. */
struct user_change {
    struct slice name;
    enum err err;
    const char *why;
};

/* The progress of the decision between its steps. The request's changes are its deletions, and then its
 * upsertions. All changes are checked before the first is written, because a later change of the same user
 * also refuses the earlier change. */
struct altering {
    struct mentions names; /* in place of a count, each name has its index in `users` */
    struct user_change *users;
    int n_users;
    int checked, written; /* how many changes are checked, and how many are written */
    size_t reserved;      /* the memory for the changes that are checked */
};

/* Refuses the user's change. Of several errors, the first is reported. */
static void refuse_user(struct user_change *u, enum err err, const char *why)
{
    if (u->err)
        return;
    u->err = err;
    u->why = why;
}

static struct user_change *find_user_change(const struct altering *s, struct slice name)
{
    return &s->users[*mentions_find_count(&s->names, name)];
}

/* Returns the result for the user `name`, after the checks that deletions and upsertions share. */
static struct user_change *add_user_change(const struct image *tip, struct altering *s, struct slice name,
                                           int8_t mechanism)
{
    if (mentions_find_count(&s->names, name)) {
        struct user_change *earlier = find_user_change(s, name);

        refuse_user(earlier, E_DUPLICATE_RESOURCE,
                    "A user credential cannot be altered twice in the same request");
        return earlier;
    }
    mentions_add(&s->names, name);
    *mentions_find_count(&s->names, name) = s->n_users;
    struct user_change *u = &s->users[s->n_users++];

    u->name = name;
    if (image_feature(tip, FEATURE_METADATA) < METADATA_VERSION_SCRAM)
        refuse_user(u, E_UNSUPPORTED_VERSION, "The current metadata.version does not support SCRAM");
    else if (name.len == 0)
        refuse_user(u, E_UNACCEPTABLE_CREDENTIAL, "Username must not be empty");
    else if (name.len > USER_MAX && !image_scram(tip, name, mechanism)) /* Kafka has no limit */
        refuse_user(u, E_UNACCEPTABLE_CREDENTIAL, "Username is too long");
    else if (mechanism != SCRAM_SHA_256 && mechanism != SCRAM_SHA_512)
        refuse_user(u, E_UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism");
    return u;
}

/* Writes a credential's record, with the stored key and the server key that RFC 5802 derives from the salted
 * password. */
static void credential_emit(const upsertion *u, struct ctl_out *o)
{
    enum digest d = u->mechanism == SCRAM_SHA_512 ? DIGEST_SHA512 : DIGEST_SHA256;
    uint8_t *keys = arena_alloc(o->work, 2 * DIGEST_MAX);

    scram_keys_make(d, u->salted_password, keys, keys + DIGEST_MAX);
    ctl_emit(o, RECORD_SCRAM, false)->scram =
        (struct UserScramCredentialRecord){.name = u->name,
                                           .mechanism = u->mechanism,
                                           .iterations = u->iterations,
                                           .salt = u->salt,
                                           .stored_key = slice_of(keys, digest_len(d)),
                                           .server_key = slice_of(keys + DIGEST_MAX, digest_len(d))};
}

/* Reserves the memory that the credential adds, and returns false if there is no room. The controller forgets
 * reservations after each step, but here no record is written until all changes are checked. So the
 * reservations are carried from step to step in s->reserved. */
static bool reserve_credential_memory(const struct image *tip, struct altering *s, const upsertion *set,
                                      struct ctl_out *o)
{
    const struct image_scram *old = image_scram(tip, set->name, set->mechanism);
    size_t bytes = sizeof(*old) + set->name.len + set->salt.len + 2 * DIGEST_MAX;

    if (old)
        bytes = growth_between(old->scram.salt.len, set->salt.len);
    o->reserved = s->reserved;
    const enum err err = reserve_memory(tip, o, (struct growth){.bytes = bytes}).err;

    s->reserved = o->reserved;
    return !err;
}

static void check_deletion(const struct image *tip, struct altering *s, struct slice name, int8_t mechanism)
{
    struct user_change *u = add_user_change(tip, s, name, mechanism);

    if (!u->err && !image_scram(tip, name, mechanism))
        refuse_user(u, E_RESOURCE_NOT_FOUND, "Attempt to delete a user credential that does not exist");
}

static void check_upsertion(const struct image *tip, struct altering *s, const upsertion *set,
                            struct ctl_out *o)
{
    struct user_change *u = add_user_change(tip, s, set->name, set->mechanism);

    if (set->iterations < ITERATIONS_MIN || set->iterations > ITERATIONS_MAX)
        refuse_user(u, E_UNACCEPTABLE_CREDENTIAL, "The number of iterations must be from 4096 to 16384");
    if (set->salt.len > SALT_MAX)
        refuse_user(u, E_UNACCEPTABLE_CREDENTIAL, "Salt is too long");
    /* A salted password is a digest, so no login could ever match a longer one. */
    if (set->salted_password.len > DIGEST_MAX)
        refuse_user(u, E_UNACCEPTABLE_CREDENTIAL, "Salted password is too long");
    if (!u->err && !reserve_credential_memory(tip, s, set, o))
        refuse_user(u, E_POLICY_VIOLATION, NO_MEMORY_TEXT);
}

/* Checks change number `i` of the request, and notes any error in its user's result. */
static void change_check(const struct image *tip, const struct AlterUserScramCredentialsRequest *req,
                         struct altering *s, int i, struct ctl_out *o)
{
    if (i < req->deletions.n)
        check_deletion(tip, s, req->deletions.v[i].name, req->deletions.v[i].mechanism);
    else
        check_upsertion(tip, s, &req->upsertions.v[i - req->deletions.n], o);
}

/* Writes the record of change number `i` of the request, unless that change's user was refused. */
static void change_write(const struct AlterUserScramCredentialsRequest *req, const struct altering *s, int i,
                         struct ctl_out *o)
{
    const bool deletes = i < req->deletions.n;
    const int at = deletes ? i : i - req->deletions.n;
    const struct slice name = deletes ? req->deletions.v[at].name : req->upsertions.v[at].name;

    if (find_user_change(s, name)->err)
        o->cost++;
    else if (deletes)
        ctl_emit(o, RECORD_REMOVE_SCRAM, false)->remove_scram = (struct RemoveUserScramCredentialRecord){
            .name = name, .mechanism = req->deletions.v[at].mechanism};
    else
        credential_emit(&req->upsertions.v[at], o);
}

void decide_alter_scram(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct AlterUserScramCredentialsRequest *req = in;
    struct AlterUserScramCredentialsResponse *resp = out;
    int n = req->deletions.n + req->upsertions.n;
    struct altering *s = o->state;

    if (!s) {
        s = o->state = arena_alloc(o->arena, sizeof(*s));
        mentions_init(&s->names, o->arena, ctl_random(o), n);
        s->users = arena_array(o->arena, *s->users, n + 1);
        o->together = "AlterUserScramCredentials";
    }
    for (; s->checked < n && !ctl_pause(o); s->checked++) {
        change_check(tip, req, s, s->checked, o);
        o->cost++;
    }
    if (s->checked < n)
        return;
    for (; s->written < n && !ctl_pause(o); s->written++)
        change_write(req, s, s->written, o);
    if (s->written < n)
        return;
    PROTO_ARRAY_NEW(o->arena, AlterUserScramCredentialsResponse_AlterUserScramCredentialsResult,
                    resp->results, s->n_users);
    for (int i = 0; i < s->n_users; i++)
        resp->results.v[i] = (struct AlterUserScramCredentialsResponse_AlterUserScramCredentialsResult){
            .user = s->users[i].name,
            .error_code = err_wire(s->users[i].err),
            .error_message = s->users[i].err ? SLICE(s->users[i].why) : SLICE_NULL};
}
