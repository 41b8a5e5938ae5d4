namespace Kvorum.Workloads;

/// <summary>Scripts that connect, log in, make one request and disconnect. Each reads what it last wrote.</summary>
internal sealed class ConnectionPerRequest(Application application) : OrdinaryWorkload(Workers)
{
    private const int Workers = 4;
    private const int RequestsPerPut = 4;

    private readonly int[] _requests = new int[Workers];

    protected override async Task<int> StepAsync(int worker)
    {
        var key = $"{Application.Prefix}{worker}";
        var number = _requests[worker]++;
        var value = $"{number / RequestsPerPut}";
        using var client = application.Connect();
        if (number % RequestsPerPut == 0)
        {
            await client.PutAsync(key, value);
        }
        else
        {
            Expect($"The value of {key}", value, (await client.GetAsync(key))?.Text);
        }

        return 1;
    }
}
