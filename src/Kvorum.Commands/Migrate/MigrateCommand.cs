using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Members;

namespace Kvorum.Commands.Migrate;

/// <summary>'kvorum migrate': moves a running etcd into a new cluster.</summary>
internal static class MigrateCommand
{
    public static Command Create()
    {
        var command = new Command(
            "migrate",
            "Copy a running etcd into a new, empty cluster, compare both, and follow its changes until the cut-over. "
            + "Run it again to resume.");
        command.Add(CutOver());
        command.Add(Status());
        return WithRun(command, (run, _, stop) => run.FollowAsync(stop));
    }

    private static Command CutOver()
    {
        var quiet = new Option<string?>("--quiet-time")
        {
            Description = "How long the source's revision must stay the same, with no lease renewed. [default: 500ms]",
            HelpName = "TIME",
        };
        var command = new Command(
            "cut-over", "After you have stopped the source's clients: check both sides and open the new cluster.")
        {
            quiet,
        };
        return WithRun(command, (run, parsed, stop) => run.CutOverAsync(
            OptionText.Duration(quiet.Name, parsed.GetValue(quiet) ?? "500ms", 0, 3_600_000), stop));
    }

    private static Command Status() => new Command(
        "status", "Show the phase: none, copying, following, compared (ready for the cut-over), finished or failed.")
        .WithClient(async (parsed, cluster, cancel) =>
        {
            var response = await cluster.SendAsync(MigrationTarget.StatusRequest, cancel).ConfigureAwait(false);
            var status = MigrationTarget.Parse(response);
            Console.WriteLine(parsed.Format() switch
            {
                OutputFormat.Json => ChangeText.Json(response.Body),
                OutputFormat.Simple => status.Phase,
                _ => $"Phase: {status.Phase}. Revision: {status.Revision}."
                    + (status.Source is { } source ? $" Source: cluster {source:x16}." : ""),
            });
            return ExitCode.Done;
        });

    private static Command WithRun(Command command, Func<MigrationRun, ParseResult, CancellationToken, Task> action)
    {
        var from = new SourceOptions();
        var to = new ClientOptions();
        from.AddTo(command);
        to.AddTo(command);
        command.SetAction((parsed, _) => Interruption.RunAsync(async stop =>
        {
            var sourceOptions = from.Read(parsed, to.Timeout(parsed), to.Tls);
            var options = to.Read(parsed, to.Endpoints(parsed), to.Timeout(parsed));

            // If no user is given for the target, use the source's credentials. The target imports the source's users
            // during the migration, and then requires a login.
            using var target = new KvorumClient(options.User is null
                ? options with { User = sourceOptions.User, Password = sourceOptions.Password }
                : options);
            using var source = new MigrationSource(sourceOptions);
            using var progress = new MigrationProgress();
            try
            {
                await action(new MigrationRun(source, new MigrationTarget(target), progress), parsed, stop)
                    .ConfigureAwait(false);
                return ExitCode.Done;
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                throw new CommandFailedException(ExitCode.Failed, "Interrupted. Run the command again to resume.");
            }
            catch (KvorumRefusedException e) when (e.Reason is "Unauthenticated" && sourceOptions.User is null)
            {
                throw new CommandFailedException(
                    ExitCode.Failed, $"{e.Message} Pass --from-user for the source; the target takes over its users.");
            }
            catch (KvorumUnavailableException e) when (e.Causes.HasFlag(FailureCauses.UntrustedIssuer))
            {
                throw new CommandFailedException(
                    ExitCode.Of(e),
                    $"Unavailable. {e.Message}{Environment.NewLine}"
                    + "Pass the source's CA with --from-cacert FILE, and the target's with --cacert FILE.");
            }
            catch (InvalidDataException e)
            {
                throw new CommandFailedException(ExitCode.Failed, e.Message);
            }
        }));
        return command;
    }
}
