using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Server.Input;
using Kvorum.Server.Load;
using Spectre.Console;

namespace Kvorum.Commands.Serve;

/// <summary>
/// 'kvorum config': checks and prints the settings that 'serve' would use with the same flags, variables and file.
/// </summary>
internal static class ConfigCommand
{
    public static Command Create()
    {
        var command = new Command(
            "config", "Check the settings of 'serve' and print each value with its source. Changes nothing.")
        {
            OutputFormat.Option(),
        };
        var options = new SettingOptions(command, isShown: _ => true);
        command.SetAction(parsed =>
        {
            ProcessMemory.TakeControl();
            var warnings = new List<string>();
            try
            {
                var (settings, given) = options.ReadWithSources(parsed, warnings, isReview: true);
                Print(parsed.Format(), EffectiveSettings.Of(settings, given), warnings);
                return ExitCode.Done;
            }
            catch (UsageException e) when (parsed.Format() == OutputFormat.Json)
            {
                // Also print the error as JSON, because a script could mistake empty output for success.
                Console.WriteLine(OutputFormat.Document(new JsonObject { ["error"] = e.Message }));
                throw;
            }
            finally
            {
                foreach (var warning in warnings)
                {
                    Console.Error.WriteLine($"Warning: {UserInputText.Escape(warning)}");
                }
            }
        });
        return command;
    }

    private static void Print(string format, IReadOnlyList<EffectiveSetting> settings, List<string> warnings)
    {
        if (format == OutputFormat.Json)
        {
            var values = settings.ToJson(
                setting => setting.Name,
                setting => new JsonObject { ["value"] = setting.Value, ["source"] = setting.Source }
                    .WithOptional("from", setting.Location));
            var shown = warnings.ToJson();
            Console.WriteLine(OutputFormat.Document(new JsonObject { ["settings"] = values, ["warnings"] = shown }));
            return;
        }

        var table = Terminal.Table("SETTING", "VALUE", "SOURCE");
        foreach (var setting in settings)
        {
            var value = UserInputText.Escape(setting.Value ?? "-");
            if (format == OutputFormat.Simple)
            {
                Console.WriteLine($"{setting.Name}, {value}, {setting.Source}");
            }

            var from = setting.Origin is SettingOrigin.Derived && setting.Location is not null ? " from" : "";
            var source = UserInputText.Escape($"{setting.Source}{from} {setting.Location}".TrimEnd());
            table.AddRow(new Text(setting.Name), new Text(value), new Text(source));
        }

        if (format == OutputFormat.Table)
        {
            Terminal.Output().Write(table);
        }
    }
}
