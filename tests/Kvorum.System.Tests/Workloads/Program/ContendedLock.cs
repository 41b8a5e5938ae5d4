using Kvorum.Client;

namespace Kvorum.Workloads;

/// <summary>Clients take turns at one lock, and increment a counter while they hold it.</summary>
internal sealed class ContendedLock(Application application) : OrdinaryWorkload(Workers)
{
    private const int Workers = 16;
    private const string Name = $"{Application.Prefix}lock";
    private const string Counter = $"{Application.Prefix}counter";

    /// <summary>So long that no lease expires on a busy machine.</summary>
    private static readonly TimeSpan Ttl = TimeSpan.FromMinutes(1);

    private readonly KvorumClient[] _clients = [.. Enumerable.Range(0, Workers).Select(_ => application.Connect())];
    private long _acquisitions;
    private long _token;

    public override Task PrepareAsync() => _clients[0].PutAsync(Counter, "0");

    protected override async Task<int> StepAsync(int worker)
    {
        var client = _clients[worker];
        await using var held = await new DistributedLock(client, Name, Ttl).AcquireAsync(CancellationToken.None);
        var count = Interlocked.Increment(ref _acquisitions);
        Expect("The fencing token has grown", true, Interlocked.Exchange(ref _token, held.Token) < held.Token);
        Expect("The counter", $"{count - 1}", (await client.GetAsync(Counter))?.Text);
        await held.PutAsync(Counter, $"{count}");
        return 1;
    }

    protected override async Task FinishTurnAsync()
    {
        Expect("The counter", $"{_acquisitions}", (await _clients[0].GetAsync(Counter))?.Text);
        Expect("The keys left of the lock", 0, await _clients[0].CountAsync(KeyRange.Prefix(Name)));
    }
}
