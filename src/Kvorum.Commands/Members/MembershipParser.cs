using Kvorum.Server.Documents;

namespace Kvorum.Commands.Members;

/// <summary>Parses the membership in a node's response.</summary>
internal static class MembershipParser
{
    /// <exception cref="CommandFailedException">The response does not come from a Kvorum node.</exception>
    public static MembersReport Parse(byte[] body)
    {
        try
        {
            return MembersReport.Parse(body);
        }
        catch (FormatException error)
        {
            throw new CommandFailedException(ExitCode.Failed, error.Message);
        }
    }
}
