using Kvorum.Client;
using Kvorum.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Kvorum.Orleans.Tests;

public sealed class EmbeddedNodeTests
{
    [Fact]
    public async Task A_silo_keeps_its_members_state_and_reminders_in_its_own_node()
    {
        using var directory = new TemporaryDirectory();
        var port = FreePorts.Block(3);
        foreach (var expected in new[] { "a", "a b" })
        {
            var builder = WebApplication.CreateSlimBuilder();
            builder.Logging.ClearProviders();
            builder.WebHost.UseUrls("http://127.0.0.1:0");
            builder.UseOrleans(silo => Hosts.OnLoopback(silo, port)
                .UseKvorumClustering().AddKvorumGrainStorageAsDefault().UseKvorumReminderService()
                .Configure<ReminderOptions>(options => options.MinimumReminderPeriod = JournalGrain.ReminderPeriod));
            builder.AddKvorum(options =>
            {
                (options.Name, options.DataPath) = ("silo", directory.Path);
                options.Members["silo"] = new($"http://127.0.0.1:{port + 2}");
            });
            await using var app = builder.Build();
            await app.StartAsync().WaitAsync(2 * Wait.Usual);

            var journal = app.Get<IGrainFactory>().GetGrain<IJournalGrain>("j");
            await journal.AppendAsync(expected[^1..]);
            await (expected is "a" ? journal.RemindAsync() : Task.CompletedTask); // It must outlive the restart.

            Assert.Equal(expected, string.Join(' ', await journal.ReadAsync()));
            Assert.Single((await app.Get<IReminderTable>().ReadRows(journal.GetGrainId())).Reminders);
            Assert.InRange(await app.Get<KvorumClient>().CountAsync(KeyRange.Prefix("orleans/")), 2, long.MaxValue);
            await app.StopAsync().WaitAsync(2 * Wait.Usual);
        }
    }
}
