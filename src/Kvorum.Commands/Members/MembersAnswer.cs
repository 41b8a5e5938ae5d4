using Kvorum.Server.Doctor;

namespace Kvorum.Commands.Members;

/// <summary>Reads the membership from a node's answer to a command.</summary>
internal static class MembersAnswer
{
    /// <exception cref="CommandFailedException">The answer is none of a Kvorum node.</exception>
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
