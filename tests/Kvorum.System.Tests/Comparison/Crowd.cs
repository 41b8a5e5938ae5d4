namespace Kvorum.SystemTests.Comparison;

internal enum Activity
{
    /// <summary>A Go client with two attempts makes puts and gets, one at a time. Each call counts.</summary>
    Series,

    /// <summary>A .NET client opens a watch in the fault, and holds it while a member dies.</summary>
    Watching,
}

/// <summary>Many clients that do the same, and are compared by their <see cref="Share"/> of failures.</summary>
internal sealed record Crowd(Activity Activity, Route Route, int Clients)
{
    /// <summary>A series needs a healthy majority, and the second fault a cluster that has recovered.</summary>
    public static Crowd[] Of(Scene scene) => scene.IsEtcd || scene.IsHealthy ? [] :
    [
        .. scene.IsOutage ? [] : (Crowd[])[new(Activity.Series, Route.ThreeEndpoints, Clients: 20)],
        .. scene.State.End is null ? [] : (Crowd[])
        [
            new(Activity.Watching, Route.ThreeEndpoints, Clients: scene.HasTrials ? 80 : 240),
            new(Activity.Watching, Route.Balancer, Clients: 10),
        ],
    ];

    public override string ToString() => Activity is Activity.Series
        ? $"calls of Go clients with two attempts, {Route}"
        : $".NET watches that must outlast a member's silent death, {Route}";
}
