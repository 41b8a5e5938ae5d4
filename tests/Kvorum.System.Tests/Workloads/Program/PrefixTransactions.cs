using Kvorum.Client;

namespace Kvorum.Workloads;

/// <summary>Each transaction puts a key, and reads the first key of a large prefix and a page of it.</summary>
internal sealed class PrefixTransactions(Application application) : OrdinaryWorkload(Workers)
{
    private const int Workers = 4;
    private const int Keys = 110_000;
    private const int PageKeys = 10;
    private const int PutsPerTransaction = 125;

    private static readonly KeyRange Orders = KeyRange.Prefix($"{Application.Prefix}orders/");

    private readonly KvorumClient _client = application.Connect();
    private int _pages;

    public override Task PrepareAsync() => Parallel.ForEachAsync(
        Enumerable.Range(0, Keys).Chunk(PutsPerTransaction), Concurrently(Workers), async (numbers, failed) =>
        {
            ReadOnlySpan<Step> puts = [.. numbers.Select(number => Step.Put(KeyOf(number), "open"))];
            await _client.CommitAsync(new Transaction().Then(puts), cancellationToken: failed);
        });

    protected override async Task<int> StepAsync(int worker)
    {
        var first = Interlocked.Increment(ref _pages) % (Keys / PageKeys) * PageKeys;
        var cursor = $"{Application.Prefix}cursor/{worker}";
        var result = await _client.CommitAsync(new Transaction().Then(
            Step.Put(cursor, KeyOf(first)),
            Step.List(Orders, new ListOptions { Limit = 1 }),
            Step.List(KeyRange.Between(KeyOf(first), Orders.End), new ListOptions { Limit = PageKeys }),
            Step.Get(cursor)));

        Expect("The first key", KeyOf(0), KeysOf(result.Steps[1]));
        Expect("The page", string.Join(' ', Enumerable.Range(first, PageKeys).Select(KeyOf)), KeysOf(result.Steps[2]));
        Expect("The cursor", KeyOf(first), result.Steps[3].Item?.Text);
        return 1;
    }

    private static string KeyOf(int number) => $"{Application.Prefix}orders/{number:D6}";

    private static string KeysOf(StepResult step) => string.Join(' ', step.Items.Select(item => item.Key));
}
