// Replaces the system's name lookup, so that a test asks no name server.
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

typedef int (*Lookup)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

// Names that begin with "hangs" never get an answer. "works.test" is this machine, and all others are unknown.
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
  while (name && !strncmp(name, "hangs", 5)) pause();
  if (name && strcmp(name, "works.test") && strcmp(name, "127.0.0.1")) return EAI_NONAME;
  struct addrinfo numeric = hints ? *hints : (struct addrinfo){0};
  numeric.ai_flags = AI_NUMERICHOST;
  return ((Lookup)dlsym(RTLD_NEXT, "getaddrinfo"))("127.0.0.1", service, &numeric, found);
}
