#include "tests/unit/config/settings_world.h"
#include "tests/unit/broker/support/certificates.h"

static void put_pem(struct node_world *w, const char *path, const char *first, const char *second)
{
    const char *text = arena_printf(&w->requests[0].arena, "%s%s", first, second);

    CHECK_OK(sim_file_put(w->sim, 1, path, text, strlen(text)));
}

void node_add_secure_listener(struct node_world *w)
{
    struct certificate a = certificate_make("CN=a", "10.0.0.1", NULL, -DAY_S, DAY_S);
    struct certificate b = certificate_make("CN=b", "10.0.0.1", NULL, -DAY_S, DAY_S);

    node_world_stop(w);
    put_pem(w, "/a.pem", a.key, a.certificate);
    put_pem(w, "/b.pem", b.key, b.certificate);
    put_pem(w, "/a.crt", a.certificate, "");
    put_pem(w, "/b.crt", b.certificate, "");
    put_pem(w, "/both.crt", a.certificate, b.certificate);
    weir_node_set(w->whole,
                  "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL");
    weir_node_set(w->whole, "listeners=PLAINTEXT://:9092,CONTROLLER://:9093,SECURE://:9094");
    weir_node_set(w->whole, "advertised.listeners=PLAINTEXT://10.0.0.1:9092,SECURE://10.0.0.1:9094");
    weir_node_set(w->whole, "inter.broker.listener.name=SECURE");
    weir_node_set(w->whole, "ssl.keystore.location=/a.pem");
    weir_node_set(w->whole, "ssl.truststore.location=/a.crt");
    weir_node_set(w->whole, "sasl.enabled.mechanisms=GSSAPI,PLAIN");
    weir_node_set(w->whole, "sasl.kerberos.service.name=kafka");
    weir_node_set(w->whole, "sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required "
                            "keyTab=\"/k\" principal=\"kafka/a@R\";");
    weir_node_set(w->whole, "listener.name.secure.plain.sasl.jaas.config=org.apache.kafka.common.security."
                            "plain.PlainLoginModule required username=\"u\" password=\"p\" user_u=\"p\";");
    node_world_start(w);
    certificate_drop(&a);
    certificate_drop(&b);
}

struct weir_node *node_add_broker(struct node_world *w)
{
    const char *const voters = "controller.quorum.voters=1@10.0.0.1:9093";
    struct weir_node *broker = weir_node_new_as(w->sim, 2, WEIR_NODE_BROKER, 1, &voters, 1);

    weir_node_start(broker);
    CHECK(sim_run(w->sim, weir_node_ready, broker, 60 * NS_PER_S));
    return broker;
}
