using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Mistakes;

/// <summary>What an operator does to machines and their disks.</summary>
internal static class Machines
{
    public static void Start(this Member[] members) => Array.ForEach(members, member => member.Start());

    /// <summary>Stops those that run.</summary>
    public static Task StopAsync(this Member[] members) =>
        Task.WhenAll(members.Where(member => member.IsRunning).Select(member => member.StopAsync()));

    /// <summary>Adds settings for the next starts. They replace those of the same name.</summary>
    public static void Set(this Member member, params string[] flags) => member.Flags = [.. flags, .. member.Flags];

    public static async Task RestartAsync(this Member member, Action<Member>? change = null)
    {
        await StopAsync([member]);
        change?.Invoke(member);
        member.Start();
    }

    public static Task ListensAsync(this Member member) =>
        Wait.UntilAsync($"{member.Name} to listen", Wait.Usual, () => member.Log.Contains("serves clients"));

    /// <summary>Stops the node and deletes its data directory.</summary>
    public static async Task WipeAsync(this Member member)
    {
        await StopAsync([member]);
        if (Directory.Exists(member.DataDir))
        {
            Directory.Delete(member.DataDir, recursive: true);
        }
    }

    /// <summary>The procedure for a lost data directory.</summary>
    public static async Task StartEmptyAsync(this Member member)
    {
        await member.WipeAsync();
        member.Start();
    }

    public static string[] RestoreCommand(this Member member, string source, params string[] flags) =>
        ["snapshot", "restore", source, .. flags, .. member.Settings];

    public static async Task RestoreAsync(this Member member, string source, params string[] flags)
    {
        await member.WipeAsync();
        await Deployment.RunAsync(KvorumProcess.Binary, member.RestoreCommand(source, flags));
    }

    /// <summary>Takes an image of the disk, as a snapshot of a virtual machine does. The node goes on.</summary>
    public static Task ImageAsync(this Member member, string? to = null) =>
        member.RestartAsync(_ => Copy(member.DataDir, to ?? ImageOf(member)));

    /// <summary>Stops the node and replaces its disk by the image.</summary>
    public static async Task RollBackAsync(this Member member)
    {
        await member.WipeAsync();
        Directory.Move(ImageOf(member), member.DataDir);
    }

    public static void Copy(string from, string to)
    {
        Directory.CreateDirectory(to);
        foreach (var entry in Directory.GetFileSystemEntries(from))
        {
            var copy = Path.Combine(to, Path.GetFileName(entry));
            if (Directory.Exists(entry))
            {
                Copy(entry, copy);
            }
            else
            {
                File.Copy(entry, copy);
            }
        }
    }

    private static string ImageOf(Member member) => $"{member.DataDir}.image";
}
