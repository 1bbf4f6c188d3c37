/* What clients are told when a node listens on every address of its machine. */
#include "cluster/context/api_address.h"

#include "tests/unit/test.h"

static void expect(const char *url, const char *peers_address, const char *wanted)
{
    char found[PEERS_ADDRESS_MAX + 1];

    api_address_reachable(url, peers_address, found);
    assert_string_equal(found, wanted);
}

TEST_CASE(an_address_that_clients_can_dial_stays_as_it_is)
{
    expect("http://10.0.0.1:4001", "db1:7001", "http://10.0.0.1:4001");
    expect("https://db.example/q", "db1:7001", "https://db.example/q");
    expect("http://[::1]:4001", "db1:7001", "http://[::1]:4001");
    expect("http://0.example:4001", "db1:7001", "http://0.example:4001");
    expect("", "db1:7001", "");
}

TEST_CASE(a_wildcard_becomes_the_host_that_the_members_know)
{
    expect("http://0.0.0.0:4001", "db1:7001", "http://db1:4001");
    expect("http://0:4001", "db1:7001", "http://db1:4001");
    expect("http://[::]:4001", "10.0.0.1:7001", "http://10.0.0.1:4001");
    expect("http://[0:0:0:0:0:0:0:0]:4001", "[fd00::1]:7001", "http://[fd00::1]:4001");
    expect("http://[::ffff:0.0.0.0]:4001", "db1:7001", "http://db1:4001");
}

TEST_CASE(a_wildcard_among_the_members_too_becomes_this_machine)
{
    expect("http://0.0.0.0:4001", "0.0.0.0:7001", "http://127.0.0.1:4001");
    expect("http://[::]:4001", "[::]:7001", "http://[::1]:4001");
    expect("http://0.0.0.0:4001", "", "http://127.0.0.1:4001");
}
