using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Hosting;
using Kvorum.Server.Http;
using Kvorum.Server.Lab;
using Kvorum.Server.Mirror;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Hosting;

public sealed class FeatureTests
{
    /// <summary>The tests of the access rules and of the OpenAPI document see only a node without features.</summary>
    [Fact]
    public async Task A_node_without_features_refuses_exactly_the_routes_that_they_serve()
    {
        await using var cluster = new TestCluster(1);
        var server = await cluster.StartAsync(cluster.Options(1).With(new LabOptions())
            .With(new MirrorOptions { Url = $"redis://127.0.0.1:{FreePorts.Block(1)}" }));

        var served = server.Sources.Features.SelectMany(feature => feature.Routes());

        Assert.Equal(served.Select(RuleOf), AbsentRoutes.All.Select(RuleOf));
        Assert.Empty(server.Routes.RestRoutes().Intersect(AbsentRoutes.All));

        static object RuleOf(RestRoute route) => (route.Verbs, route.Template, route.Access, route.Matches is null);
    }

    [Fact]
    public void A_change_to_a_features_settings_keeps_its_others_and_those_of_other_features()
    {
        var options = ServerOptions.Defaults.With(new BackupOptions { Path = "b", Kept = 1 })
            .With(new MirrorOptions { Url = "redis://r" }).With<BackupOptions>(backup => backup with { Kept = 2 });

        Assert.Equal(
            [new MirrorOptions { Url = "redis://r" }, new BackupOptions { Path = "b", Kept = 2 }], options.Features);
    }
}
