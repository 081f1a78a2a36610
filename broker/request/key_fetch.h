/* Fetches the keys that verify OAUTHBEARER tokens from sasl.oauthbearer.jwks.endpoint.url, if that is an
 * http: or https: URL.
 *
 *     struct token_keys   a listener's newest keys. Any loop may read them. They survive a change of the listener's certificates.
 *     struct key_fetch    fetches the keys again and again. It belongs to the loop that accepts the listener's connections.
 *
 * When:   at the start; every sasl.oauthbearer.jwks.endpoint.refresh.ms; and within 10 seconds after a client
 *         has sent a token that none of the keys verifies, because new keys may have been published.
 * Memory: a response has at most 256 KiB. Between two fetches, only the keys stay in memory.
 * Errors: if a fetch fails, the old keys stay in use. Until the first keys arrive, every token is refused. */
#pragma once
#include "net/sasl/jwt.h"
#include "net/tls.h"

struct net;
struct token_keys;
struct key_fetch;

/* Creates the holder for the keys at `url`, from the listener's settings. Call it on the control loop or in
 * the pool. As in Kafka, the listener's login module for OAUTHBEARER may have ssl.truststore.location and
 * similar options, to verify an https: server. Without those options, the operating system's certificate
 * authorities are trusted. Returns E_INVALID_CONFIG for a bad setting, or the error from reading a file. */
enum err token_keys_new(struct io *io, const struct security_settings *settings, const char *url, char *why,
                        size_t why_size, struct token_keys **out);
struct token_keys *token_keys_ref(struct token_keys *k); /* adds a reference; `k` may be NULL */
void token_keys_unref(struct token_keys *k);             /* drops a reference; `k` may be NULL */
/* Returns the newest keys, which are valid until the current callback ends. Returns NULL if no keys have
 * arrived yet, or if `k` is NULL. */
struct jwt_keys *token_keys_newest(const struct token_keys *k);

/* Starts to fetch the keys that verify OAUTHBEARER tokens periodically, from the URL of `k` into `k`.
 * `listener` is the listener's name, for log lines. Call all key_fetch_*() functions on the event loop of
 * `net`. */
struct key_fetch *key_fetch_start(struct net *net, struct token_keys *k, const char *listener);
/* Adapts the periodic fetch of a listener's OAUTHBEARER keys to changed settings, and returns the fetch to
 * use from now on. `f` is the running fetch, and *k was made from the new settings. If the URL is unchanged,
 * `f` is returned, and *k is replaced by the keys of `f`. Otherwise `f` is stopped and a new fetch starts,
 * and tokens are refused until the new keys have arrived. `f` and *k may be NULL. */
struct key_fetch *key_fetch_renew(struct net *net, struct key_fetch *f, struct token_keys **k,
                                  const char *listener);
/* Stops fetching keys and frees `f`, at once or when a fetch in progress has ended. net_stop() waits for
 * that. `f` may be NULL. */
void key_fetch_stop(struct key_fetch *f);
