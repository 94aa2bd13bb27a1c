// Restricts a static binary to the name services that are built into glibc: files and DNS.
//
// A static glibc still loads the modules that the host's /etc/nsswitch.conf names. They bring the host's glibc into the
// process, and crash it if that is another version. deploy/static links this file into every binary, so that no `main`
// can omit the call and no crate needs `unsafe` for it.

#include <stdio.h>
#include <stdlib.h>

#ifdef __GLIBC__
#include <nss.h>

#if !__GLIBC_PREREQ(2, 34)
#error "before glibc 2.34, files and DNS are modules too; build static binaries on Debian 12, Ubuntu 22.04 or newer"
#endif

static void configure(const char *database, const char *services) {
    if (__nss_configure_lookup(database, services) != 0) {
        fprintf(stderr, "restrict the name service of %s to \"%s\": rejected by glibc\n", database, services);
        exit(EXIT_FAILURE);
    }
}

// Runs before `main`, and so before any thread or lookup. Afterwards glibc also ignores changes to nsswitch.conf.
__attribute__((constructor)) static void use_builtin_name_services(void) {
    static const char *const in_files[] = {
        "aliases", "ethers",    "group",     "gshadow", "initgroups", "netgroup", "networks",
        "passwd",  "protocols", "publickey", "rpc",     "services",   "shadow",
    };

    configure("hosts", "files dns");
    for (size_t i = 0; i < sizeof in_files / sizeof *in_files; i++) {
        configure(in_files[i], "files");
    }
}
#endif
