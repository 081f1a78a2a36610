/* Finds free ports on 127.0.0.1. */
#pragma once

enum { REGISTRY_PORT = 8081 }; /* where clients expect a schema registry */

/* Returns a socket that is bound to the port, or -1 if something already listens on the port. As long as the
 * socket doesn't listen, a node can still bind the same port. */
int bind_port(int port);
bool are_ports_free(int first, int end);
