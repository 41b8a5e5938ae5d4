using System.Text;
using Kvorum.Server.Hosting.Dashboard;

namespace Kvorum.Server.Tests.Dashboard;

/// <summary>Lines of a recording as server-sent events, and back to what a follower needs to know.</summary>
public sealed class EventTextTests
{
    [Fact]
    public void Each_line_becomes_an_event() => Assert.Equal(
        "data: {\"t\":1}\n\ndata: {\"t\":2}\n\n", Encoding.UTF8.GetString(EventText.Of("{\"t\":1}\n{\"t\":2}\n"u8)));

    [Theory]
    [InlineData("data: {\"t\":1,\"n\":\"n1\",\"i\":7,\"k\":\"note\"}\n\n", "n1", 7)]
    [InlineData("data: {\"t\":1,\"n\":\"n1\",\"i\":7,\"k\":\"note\"}\n\n:\n\n", "n1", 7)]
    [InlineData(":\n\ndata: {\"i\":1}\n\ndata: {\"n\":\"n\\u0031\",\"x\":{\"n\":\"n2\",\"i\":3},\"i\":8}\n\n", "n1", 8)]
    public void The_last_event_tells_whose_it_is_and_where_to_go_on(string events, string node, long sequence) =>
        Assert.Equal((node, sequence), EventText.LastOf(Encoding.UTF8.GetBytes(events)));

    [Theory]
    [InlineData("")]
    [InlineData(":\n\n")]
    [InlineData("data: {\n\n")]
    [InlineData("data: {}\n\n")]
    [InlineData("data: {\"n\":7,\"i\":\"x\"}\n\n")]
    [InlineData("data: {\"n\":\"n1\",\"i\":1e400}\n\n")]
    [InlineData("<html>\n\n")]
    public void What_is_no_event_of_a_node_tells_nothing(string events) =>
        Assert.Null(EventText.LastOf(Encoding.UTF8.GetBytes(events)));
}
