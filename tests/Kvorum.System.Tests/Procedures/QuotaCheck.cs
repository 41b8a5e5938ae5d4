using Kvorum.Client;

namespace Kvorum.SystemTests.Procedures;

/// <summary>A roomy quota on what the workload writes, and a full one on the secret.</summary>
internal sealed class QuotaCheck(Deployment deployment)
{
    private static readonly (string Prefix, PrefixLimits Limits)[] Quotas =
    [
        (Deployment.Secret, new() { Keys = 1 }),
        ("app/written/", new() { Bytes = 1L << 40 }),
    ];

    private bool _isSet;

    /// <summary>Does nothing on etcd and on early releases, which have no quotas.</summary>
    public async Task SetIfPossibleAsync()
    {
        if (_isSet || !deployment.Setup.HasQuotas || !deployment.Running.All(member => member.SupportsQuotas))
        {
            return;
        }

        using var root = deployment.Credentials.Connect(Credentials.Root, deployment.Endpoints.Split(','));
        foreach (var (prefix, limits) in Quotas)
        {
            // A new cluster raises its version once the leader has heard from every member.
            Exception? error = null;
            await Deployment.EventuallyAsync(() => $"the quota of {prefix} ({error?.Message})", async () =>
                (error = await Record.ExceptionAsync(() => root.Quotas.SetPrefixAsync(prefix, limits))) is null);
        }

        _isSet = true;
    }

    /// <summary>Every node counts exactly and refuses. A cluster that began without quotas gets them now.</summary>
    public async Task CheckAsync()
    {
        if (!deployment.Setup.HasQuotas)
        {
            return;
        }

        await SetIfPossibleAsync();
        await deployment.Workload.ProgressAsync();
        await deployment.Workload.PauseAsync(async () =>
        {
            foreach (var member in deployment.Running)
            {
                using var client = deployment.Credentials.Connect(Credentials.Application, [member.ClientUrl]);
                var expected = new List<PrefixUsage>();
                foreach (var (prefix, limits) in Quotas)
                {
                    var sizes = await client.ScanAsync(KeyRange.Prefix(prefix))
                        .Select(item => (long)item.Key.Length + item.Value.Length).ToListAsync();
                    expected.Add(new(prefix, sizes.Sum(), sizes.Count, limits));
                }

                Assert.Equal(expected, (await client.Quotas.ListAsync()).Prefixes);
                var refusal = await Assert.ThrowsAsync<KvorumRefusedException>(
                    () => client.PutAsync($"{Deployment.Secret}/more", "x"));
                Assert.True(refusal.IsQuotaExceeded, refusal.Message);
            }
        });
    }
}
