using System.CommandLine;
using Kvorum.Server.Load;

namespace Kvorum.Commands.Serve;

/// <summary>'kvorum serve': runs one node, configured by flags, environment variables or a file.</summary>
internal static class ServeCommand
{
    /// <summary>
    /// A hidden flag that makes a node exit when its stdin closes. 'kvorum up' passes this flag, so that its nodes stop
    /// when the 'up' process ends.
    /// </summary>
    public const string ExitWhenStdinCloses = "--exit-when-stdin-closes";

    public static Command Create()
    {
        var command = new Command(
            "serve",
            "Run one node. Each flag is also a variable (KVORUM_DATA_DIR) and a settings file key (\"data-dir\").");
        var options = new SettingOptions(command, isShown: _ => true);
        var exitWhenStdinCloses = new Option<bool>(ExitWhenStdinCloses) { Hidden = true };
        command.Add(exitWhenStdinCloses);
        command.SetAction((parsed, _) =>
        {
            ProcessMemory.TakeControl();
            var warnings = new List<string>();
            var isChild = parsed.GetValue(exitWhenStdinCloses);
            return OperatingSystem.IsWindows() && WindowsService.IsStartedAsOne
                ? Task.FromResult(WindowsService.Run(ServeAsync))
                : ServeAsync(null);

            Task<int> ServeAsync(Task<string>? serviceStop) => ServeRun.RunAsync(
                options.Read(parsed, warnings, readsEtcdVariables: !isChild), warnings, isChild, serviceStop);
        });
        return command;
    }
}
