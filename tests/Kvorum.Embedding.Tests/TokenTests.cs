using System.Reflection;
using Kvorum.Client;
using Kvorum.Embedding.Tests.Running;
using Kvorum.Node;
using Kvorum.Server;

namespace Kvorum.Embedding.Tests;

/// <summary>A cancellation token can be passed as usual in .NET.</summary>
public sealed class TokenTests
{
    [Fact]
    public void Every_token_is_called_cancellationToken_and_can_be_passed_without_optional_arguments()
    {
        Type[] types =
        [
            .. typeof(KvorumClient).Assembly.GetExportedTypes(),
            typeof(IKvorum), typeof(TextKeys), typeof(JsonKeys), typeof(KvorumHosting), typeof(NodeTokenOverloads),
        ];
        var declared = BindingFlags.Public | BindingFlags.Instance | BindingFlags.Static | BindingFlags.DeclaredOnly;
        var methods = types.SelectMany(type => type.GetMethods(declared))
            .ToLookup(method => method.GetParameters().LastOrDefault()?.Name);
        var usual = methods["cancellationToken"].Select(method => Signature(method, _ => true)).ToHashSet();

        Assert.Empty(methods["cancel"]);
        Assert.NotEmpty(usual);
        Assert.Empty(methods["cancellationToken"]
            .Select(method => Signature(method, one => !one.IsOptional)).Except(usual));
    }

    [Fact]
    public async Task Each_spelling_compiles_and_passes_the_token_on()
    {
        await using var programs = new ProgramSet(2);
        await programs.StartAsync(1);
        var (kv, client) = (programs.Kvorum(1), programs.Client(1));
        var queue = new DistributedQueue<long>(client, "jobs");
        var token = new CancellationToken(canceled: true);

        Func<Task>[] calls =
        [
            () => client.GetAsync("k", token),
            () => client.GetAsync("k", cancellationToken: token),
            () => client.GetAsync("k", default, token),
            () => client.PutAsync("k", "v", options: new(), cancellationToken: token),
            () => client.DeleteAsync("k", token),
            () => queue.EnqueueAsync(1, cancellationToken: token),
            () => queue.EnqueueAsync([1, 2], cancellationToken: token),
            () => queue.TakeAsync(cancellationToken: token),
            () => new DistributedCounter(client, "c").AddAsync(token),
            () => new DistributedLock(client, "l").AcquireAsync(cancellationToken: token),
            () => DistributedDictionary<int>.OpenAsync(client, "d", token),
            () => DistributedDictionary<int>.OpenAsync(client, "d", default, token),
            () => DistributedDictionary<int>.OpenAsync(client, "d", cancellationToken: token),
            () => DistributedDictionary<string>.OpenAsync(client, "d", new TextValueSerializer(), default, token),
            () => kv.GetTextAsync("k", token),
            () => kv.GetTextAsync("k", default, token),
            () => kv.GetJsonAsync<int>("k", default, token),
            () => kv.FindJsonAsync<int>("k", cancellationToken: token),
            () => kv.PutJsonAsync("k", 1, token),
            () => kv.PutTextAsync("k", "v", cancellationToken: token),
            () => kv.FinalizeUpgradeAsync(Until.Patience, cancellationToken: token),
            () => programs.App(1).Services.WaitForKvorumAsync(token),
        ];

        await Assert.AllAsync(calls, async call =>
            Assert.Equal(token, (await Assert.ThrowsAnyAsync<OperationCanceledException>(call)).CancellationToken));
    }

    /// <summary>The name, the receiver's type, and the parameters before the token.</summary>
    private static string Signature(MethodInfo method, Func<ParameterInfo, bool> isKept)
    {
        var parameters = method.GetParameters().SkipLast(1).Where(isKept).ToArray();
        var receiver = method.IsStatic ? parameters[0].ParameterType : method.DeclaringType;
        return $"{receiver?.Name}.{method.Name}({string.Join(", ", parameters.Skip(method.IsStatic ? 1 : 0))})";
    }
}
