using System.Net;
using System.Reflection;
using System.Text.Json.Nodes;
using Xunit.v3;

namespace Kvorum.TestSupport;

/// <summary>A fixture with one node that a collection of tests shares.</summary>
public interface ISharedNode
{
    /// <summary>The node's client URL, without a path.</summary>
    string Endpoint { get; }
}

/// <summary>
/// Before each test of a collection, revokes the leases of earlier tests. They could expire during this one, and
/// take revisions and log entries that it counts.
/// </summary>
[AttributeUsage(AttributeTargets.Class)]
public sealed class RevokesLeasesAttribute<TFixture> : BeforeAfterTestAttribute
    where TFixture : class, ISharedNode
{
    public override void Before(MethodInfo methodUnderTest, IXunitTest test) =>
        Task.Run(RevokeAllAsync).GetAwaiter().GetResult();

    private static async Task RevokeAllAsync()
    {
        var node = await TestContext.Current.GetFixture<TFixture>();
        Assert.NotNull(node);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = Wait.Usual };
        using var listed = await http.PostAsync($"{node.Endpoint}/v3/lease/leases", JsonContent.Create(new { }));
        var list = await listed.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<JsonNode>();
        foreach (var lease in list?["leases"]?.AsArray() ?? [])
        {
            using var revoked = await http.PostAsJsonAsync($"{node.Endpoint}/v3/lease/revoke", lease);
            Assert.True(revoked.StatusCode is HttpStatusCode.OK or HttpStatusCode.NotFound, $"{revoked.StatusCode}");
        }
    }
}
