namespace Kvorum.Deploy.Tests;

/// <summary>Containers find each other through a name server on their gateway, which they can lose.</summary>
[Trait("Campaign", "sample")]
public sealed class NameServerTests
{
    [Fact]
    public async Task A_name_server_that_never_responds_holds_up_neither_a_dial_nor_the_shutdown()
    {
        Tool.Require("nft", "Debian package nftables");
        using var folder = new TemporaryDirectory();
        using var sandbox = Sandbox.Start(NamespaceTests.Settings(folder));

        // Each lookup takes at least 150 s. .NET would refuse a name below .invalid without a lookup.
        var (code, output) = await sandbox.RunAsync("""
            set -e
            printf 'nameserver 127.0.0.1\noptions timeout:30 attempts:5\n' > /run/resolv.conf
            mount --bind /run/resolv.conf /etc/resolv.conf
            nft 'table ip silent { chain input { type filter hook input priority 0; udp dport 53 drop; }; }'
            touch /run/log
            $KVORUM_PROGRAM serve --name a --data-dir $KVORUM_LAB_DIR/a --allow-insecure \
              --initial-cluster a=http://127.0.0.1:2380,b=http://b.example:2380 &> /run/log &
            trap 'cat /run/log' EXIT
            timeout 60 sh -c 'until grep -q "connect to peer b .* no response within" /run/log; do sleep 0.2; done'
            kill $!
            timeout 60 tail --pid $! --follow /dev/null
            wait $!
            """);
        Assert.True(code == 0, output);
    }

    [Fact]
    public async Task Commands_get_past_a_silent_first_address()
    {
        Tool.Require("nft", "Debian package nftables");
        using var folder = new TemporaryDirectory();
        using var sandbox = Sandbox.Start(NamespaceTests.Settings(folder));

        var (code, output) = await sandbox.RunAsync("""
            set -ex
            printf '::1 twice\n127.0.0.1 twice\n' > /run/hosts
            mount --bind /run/hosts /etc/hosts
            nft 'table ip6 silent { chain input { type filter hook input priority 0; tcp dport 2379 drop; }; }'
            $KVORUM_PROGRAM serve --data-dir $KVORUM_LAB_DIR/a &> /run/log &
            timeout 60 sh -c 'until $KVORUM_PROGRAM put colour red --endpoints 127.0.0.1:2379; do sleep 0.2; done'
            test "$($KVORUM_PROGRAM get colour --endpoints twice:2379 --timeout 30s)" = red
            $KVORUM_PROGRAM lock job --endpoints twice:2379 --timeout 30s -- true
            for host in twice 0.0.0.0; do
              $KVORUM_PROGRAM get colour --endpoints https://$host:2379 2>&1 | grep 'does not use TLS'
            done
            """);
        Assert.True(code == 0, output);
    }

    [Fact]
    public async Task The_gateway_of_a_sandbox_stays_reachable_when_its_bridge_gains_a_port()
    {
        using var sandbox = Sandbox.Start(new Dictionary<string, string>());

        // Nothing listens, so curl exits with 7 if the gateway responds.
        var (code, output) = await sandbox.RunAsync("""
            set -e
            add_port() { ip link add port$1 address 02:00:00:00:00:0$1 master gateway up type veth peer eth$1 netns a; }
            reach() { ip netns exec a curl --silent --show-error --max-time 10 10.0.0.1 || test $? = 7; }
            ip netns add a
            ip link add gateway up type bridge
            ip address add 10.0.0.1/24 dev gateway
            add_port 3
            add_port 2
            ip -n a address add 10.0.0.2/24 dev eth3
            ip -n a link set eth3 up
            reach
            add_port 1
            reach
            """);
        Assert.True(code == 0, output);
    }
}
