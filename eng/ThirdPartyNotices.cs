// An MSBuild task, which eng/Notices.targets compiles against .NET Standard 2.0.
#nullable enable
using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Microsoft.Build.Framework;

/// <summary>Writes the notices for third-party code. It fails if it has no text for a package's licence.</summary>
public sealed class ThirdPartyNotices : Microsoft.Build.Utilities.Task
{
    private static readonly Regex NoticeFile = new("^(licen[cs]e|notice|third-party-notices)", RegexOptions.IgnoreCase);

    private readonly StringBuilder _text = new("This software includes the following third-party code.\n");
    private readonly SortedSet<string> _licences = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string> _titleByContent = new();

    [Required]
    public string Root { get; set; } = "";

    [Required]
    public string Path { get; set; } = "";

    /// <summary>The shipped files of NuGet packages, or those packages' folders.</summary>
    public string[] Files { get; set; } = Array.Empty<string>();

    public override bool Execute()
    {
        var parts = File.ReadAllLines($"{Root}eng/notices/parts.txt")
            .Select(line => Regex.Split(line, @" \| ")).ToLookup(cells => cells[0]);
        foreach (var manifest in Files.Select(ManifestAbove).Distinct().OrderBy(name => name, StringComparer.Ordinal))
        {
            var fields = XDocument.Load(manifest).Root.Elements().First().Elements().ToLookup(e => e.Name.LocalName);
            var (id, licence) = (fields["id"].Single().Value, fields["license"].SingleOrDefault());
            if ((string?)licence?.Attribute("type") != "expression")
            {
                Log.LogError($"The package {id} names no licence. Check it, and extend eng/ThirdPartyNotices.cs.");
                continue;
            }

            var holder = fields["copyright"].Concat(fields["authors"]).First().Value;
            AddPart($"{id} {fields["version"].Single().Value}", licence.Value, holder);
            parts[id].ToList().ForEach(cells => AddPart($"{cells[1]} (in {id})", cells[2], cells[3]));
            foreach (var file in new FileInfo(manifest).Directory.GetFiles().Where(f => NoticeFile.IsMatch(f.Name)))
            {
                _titleByContent[File.ReadAllText(file.FullName)] = $"{file.Name} of {id}";
            }
        }

        var dashboard = File.ReadAllText($"{Root}src/Kvorum.Server.Hosting/Dashboard/Assets/licences.txt");
        AddText("The dashboard's libraries", dashboard);
        foreach (var licence in _licences)
        {
            var file = licence == "Apache-2.0" ? $"{Root}LICENSE" : $"{Root}eng/notices/{licence}.txt";
            AddText($"The licence {licence}", File.ReadAllText(file));
        }

        _titleByContent.OrderBy(pair => pair.Value).ToList().ForEach(pair => AddText(pair.Value, pair.Key));
        WriteIfChanged(_text.ToString());
        return !Log.HasLoggedErrors;
    }

    /// <summary>Two packages hold the program, and may be packed at the same time.</summary>
    private void WriteIfChanged(string text)
    {
        using var mutex = new System.Threading.Mutex(initiallyOwned: false, "kvorum-notices");
        mutex.WaitOne();
        try
        {
            if (!File.Exists(Path) || File.ReadAllText(Path) != text)
            {
                File.WriteAllText(Path, text);
            }
        }
        finally
        {
            mutex.ReleaseMutex();
        }
    }

    private static string ManifestAbove(string path) =>
        Directory.Exists(path) && Directory.GetFiles(path, "*.nuspec").FirstOrDefault() is { } manifest
            ? System.IO.Path.GetFullPath(manifest)
            : ManifestAbove(System.IO.Path.GetDirectoryName(path)
                ?? throw new InvalidOperationException("A shipped file belongs to no NuGet package."));

    private void AddPart(string name, string licence, string holder)
    {
        _text.Append($"\n{name}\n    {holder}\n    Licence: {licence}\n");
        _licences.Add(licence);
    }

    private void AddText(string title, string text) =>
        _text.Append($"\n{new string('=', 80)}\n{title}\n\n{text.Replace("\r", "").Trim()}\n");
}
