using System.Net.Sockets;
using Kvorum.Server.Hosting;
using Kvorum.Server.Tests.Peers;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Tests.Hosting;

public sealed class QuietHostLoggersTests
{
    /// <summary>Kestrel logs this if a caller leaves the peer port just before the response.</summary>
    [Theory]
    [InlineData(SocketError.Shutdown, 0)]
    [InlineData(SocketError.ConnectionReset, 0)]
    [InlineData(SocketError.NoBufferSpaceAvailable, 1)]
    public void A_failed_write_is_logged_unless_the_caller_has_left(SocketError cause, int lines)
    {
        using var logs = new RecordingLoggers();
        using var quiet = new QuietHostLoggers(logs);
        var failure = new IOException("Unable to write.", new SocketException((int)cause));

        quiet.CreateLogger("Microsoft.AspNetCore.Server.Kestrel").Log(LogLevel.Error, 0, "", failure, (_, _) => "");

        Assert.Equal(lines, logs.Messages.Count);
    }
}
