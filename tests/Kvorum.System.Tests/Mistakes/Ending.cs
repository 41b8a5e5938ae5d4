using System.Text.RegularExpressions;
using Kvorum.Client;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Mistakes;

/// <summary>Checks what the operator is told after a mistake, and that there is still one cluster.</summary>
internal static class Ending
{
    private const string WitnessPrefix = "witness/";

    /// <summary>A node without a quorum never acknowledges.</summary>
    private static readonly TimeSpan WriteLimit = TimeSpan.FromSeconds(3);

    /// <summary>Reports every check that fails, so that a missing message does not hide a split.</summary>
    public static async Task CheckAsync(Scene scene, Mistake mistake)
    {
        Assert.True(
            (mistake.Refusal ?? mistake.Warning) is null == (scene.Attempts.Count == 0),
            "A row must declare a refusal or a warning exactly if it tries a command or a start.");
        var told = await Record.ExceptionAsync(
            () => Task.WhenAll(scene.Attempts.Select(one => ToldAsync(one, mistake))));
        var others = await Task.WhenAll(
            Record.ExceptionAsync(() => DoctorAsync(scene.Deployment, mistake)).AsTask(),
            Record.ExceptionAsync(() => OneClusterAsync(scene.Deployment, mistake)).AsTask());
        var failures = others.Append(told).OfType<Exception>().Select(failure => failure.Message).ToList();
        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }

    private static async Task ToldAsync(Attempt attempt, Mistake mistake)
    {
        var (pattern, mustFail) = (mistake.Refusal ?? mistake.Warning ?? "", mistake.Refusal is not null);
        await Deployment.EventuallyAsync(
            () => $"{attempt.Name} to {(mustFail ? "fail with" : "say")} /{pattern}/; it goes on",
            () => Task.FromResult(attempt.ExitCode() is not null || (!mustFail && IsNamed())));
        Assert.True(!mustFail || attempt.ExitCode() != 0, $"{attempt.Name} succeeded: {attempt.Text()}");
        Assert.True(IsNamed(), $"{attempt.Name} did not say /{pattern}/, but: {attempt.Text()}");

        bool IsNamed() => Regex.IsMatch(attempt.Text(), pattern);
    }

    /// <summary>Without a correction, the final checks ask for silence anyway.</summary>
    private static Task DoctorAsync(Deployment deployment, Mistake mistake) => mistake switch
    {
        { Finding: Mistake.SplitCluster } => DoctorCheck.ExpectFindingAsync(
            deployment, PatternOf(mistake),
            $"--endpoints={deployment.Running.First(member => member.ClientPort is not null).ClientUrl}"),
        { Finding: not null } => DoctorCheck.ExpectFindingAsync(deployment, PatternOf(mistake)),
        { Correct: not null } => DoctorCheck.ExpectSilenceAsync(deployment),
        _ => Task.CompletedTask,
    };

    private static string PatternOf(Mistake mistake) => $"(?={mistake.Finding}).*(?:{mistake.Advice})";

    /// <summary>Every node that takes a write must see the writes that the others took.</summary>
    private static async Task OneClusterAsync(Deployment deployment, Mistake mistake)
    {
        if (mistake.Finding is Mistake.TwoClusters or Mistake.SplitCluster)
        {
            return;
        }

        var writers = (await Task.WhenAll(deployment.Running.Select(TryWriteAsync))).OfType<Member>().ToList();
        foreach (var reader in writers)
        {
            using var client = deployment.Credentials.Connect(Credentials.Root, [reader.ClientUrl]);
            foreach (var writer in writers)
            {
                await Deployment.RetryAsync($"a read on {reader.Name}", async () => Assert.True(
                    await client.GetAsync(WitnessPrefix + writer.ClientUrl) is not null,
                    $"The cluster has split: {writer.Name} and {reader.Name} take writes apart from each other."));
            }
        }

        async Task<Member?> TryWriteAsync(Member member)
        {
            using var client = deployment.Credentials.Connect(Credentials.Root, [member.ClientUrl]);
            using var limit = new CancellationTokenSource(WriteLimit);
            try
            {
                await client.PutAsync(WitnessPrefix + member.ClientUrl, "taken", cancellationToken: limit.Token);
                return member;
            }
            catch (Exception e) when (e is KvorumClientException or OperationCanceledException)
            {
                return null;
            }
        }
    }
}
