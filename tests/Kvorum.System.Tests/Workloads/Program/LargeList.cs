using Kvorum.Client;

namespace Kvorum.Workloads;

/// <summary>Scans a prefix of 78 MB and keeps none of it, as an export does.</summary>
internal sealed class LargeList(Application application) : OrdinaryWorkload(workers: 1)
{
    private const int Keys = 780;
    private const int ValueBytes = 100_000;

    private readonly KvorumClient _client = application.Connect();
    private readonly byte[] _value = RandomBytes(ValueBytes, seed: 0);

    public override async Task PrepareAsync()
    {
        using var root = application.ConnectAsRoot();
        for (var number = 0; number < Keys; number++)
        {
            await root.PutAsync(KeyOf(number), _value);
        }
    }

    protected override async Task<int> StepAsync(int worker)
    {
        var count = 0;
        await foreach (var item in _client.ScanAsync(KeyRange.Prefix(Application.Prefix)))
        {
            Expect("The next key", KeyOf(count++), $"{item.Key}");
            Expect($"{item.Key} has its value", true, item.Value.Span.SequenceEqual(_value));
        }

        Expect("The number of keys", Keys, count);
        return count;
    }

    private static string KeyOf(int number) => $"{Application.Prefix}{number:D4}";
}
