// Builds the manual and the API reference as a site in out/site: dotnet run eng/site.cs [PACKAGES]
// PACKAGES is a folder that 'dotnet pack' has filled; without it, the packages are built first.
// This file gathers DocFX's input in out/site-input. The settings are in eng/site/.
#:property PublishAot=false
#:property RunAnalyzers=true
#:property RestorePackagesWithLockFile=false

using System.Diagnostics;
using System.IO.Compression;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

const string IndexPage = "docs/README.md";
const string Input = "out/site-input";
const string Output = "out/site";
const string Code = "(?s:```.*?```)|`[^`]*`";
const string Link = @"\[(?<text>[^\]]*)\]\((?<path>[^)#:\s]+)(?<section>#[^)\s]*)?\)";

if (!File.Exists("Kvorum.slnx") || args.Length > 1
    || args.Any(folder => !Directory.Exists(folder) || Directory.GetFiles(folder, "*.nupkg").Length == 0))
{
    Console.Error.WriteLine("Usage, in the repository's root: dotnet run eng/site.cs [FOLDER_WITH_PACKAGES]");
    return 2;
}

foreach (var folder in new[] { Input, Output }.Where(Directory.Exists))
{
    Directory.Delete(folder, recursive: true);
}

var packages = Path.GetFullPath(args.FirstOrDefault() ?? $"{Input}/packages");
if (!Dotnet("tool", "restore") || (args is [] && !Dotnet("pack", "-v", "quiet", $"-p:PackageOutputPath={packages}")))
{
    return 1;
}

AddAssemblies(packages);
AddPage(IndexPage, []);
AddContents();
foreach (var image in Directory.GetFiles("docs/images"))
{
    File.Copy(image, InputFile(image));
}

if (!Dotnet("docfx", "eng/site/docfx.json", "--warningsAsErrors", "--logLevel", "warning"))
{
    return 1;
}

// The template's source maps are larger than the manual, and the manifest has this machine's paths.
File.Delete($"{Output}/manifest.json");
Array.ForEach(Directory.GetFiles($"{Output}/public", "*.map"), File.Delete);
Console.WriteLine($"To read the site: dotnet docfx serve {Output}");
return 0;

static void AddAssemblies(string packages)
{
    foreach (var file in Directory.GetFiles(packages, "*.nupkg"))
    {
        using var package = ZipFile.OpenRead(file);
        var libraries = package.Entries.Where(entry => entry.FullName.StartsWith("lib/", StringComparison.Ordinal));
        foreach (var entry in libraries)
        {
            // All target frameworks have the same API.
            entry.ExtractToFile(InputFile($"assemblies/{entry.Name}"), overwrite: true);
        }
    }
}

// Also adds every file that the page links to. A source file becomes a page, because browsers would download it.
static void AddPage(string path, HashSet<string> added)
{
    path = Path.GetRelativePath(".", path).Replace('\\', '/');
    if (IsImage(path) || !File.Exists(path) || !added.Add(path)) // DocFX reports a missing file.
    {
        return;
    }

    // The contributors' pages can be reached through links, but not through the search.
    var header = path.StartsWith("docs/internals/", StringComparison.Ordinal) ? "---\n_noindex: true\n---\n\n" : "";
    var text = header + File.ReadAllText(path);
    File.WriteAllText(InputFile(PageOf(path)), Path.GetExtension(path) == ".md"
        ? Regex.Replace(text, $"{Code}|{Link}", match => match.Value[0] == '`' ? match.Value : Add(match))
        : $"# {path}\n\n````{Path.GetExtension(path).TrimStart('.')}\n{text.TrimEnd()}\n````\n");

    string Add(Match link)
    {
        var target = link.Groups["path"].Value;
        var file = Path.Join(Path.GetDirectoryName(path), target);
        AddPage(file, added);
        return Directory.Exists(file)
            ? link.Groups["text"].Value
            : $"[{link.Groups["text"]}]({PageOf(target)}{link.Groups["section"]})";
    }
}

// Each row of the index's table is a group in the sidebar. JSON is valid YAML.
static void AddContents()
{
    var groups =
        from row in File.ReadLines(IndexPage)
        where row.StartsWith('|') && Regex.IsMatch(row, Link)
        let pages = Regex.Matches(row, Link)
            .Select(link => Entry(link.Groups["text"].Value, PageOf(link.Groups["path"].Value)))
        select new JsonObject { ["name"] = row.Split('|')[1].Trim(), ["items"] = new JsonArray([.. pages]) };
    File.WriteAllText(InputFile("docs/toc.yml"), new JsonArray([Entry("Index", "index.md"), .. groups]).ToString());
    File.WriteAllText(InputFile("toc.yml"), new JsonArray(
        Entry("Manual", "docs/index.md"), Entry("API reference", "api/Kvorum.Client.yml")).ToString());
}

static JsonObject Entry(string name, string page) => new()
{
    ["name"] = name.StartsWith("etcd", StringComparison.Ordinal) ? name : char.ToUpperInvariant(name[0]) + name[1..],
    ["href"] = page,
};

static string PageOf(string path) => IsImage(path) || Path.GetExtension(path) == ".md"
    ? path.Replace("README.md", "index.md", StringComparison.Ordinal)
    : $"{path}.md";

static bool IsImage(string path) => Path.GetExtension(path) is ".png" or ".svg";

static string InputFile(string path)
{
    Directory.CreateDirectory(Path.Join(Input, Path.GetDirectoryName(path)));
    return Path.Join(Input, path);
}

static bool Dotnet(params string[] arguments)
{
    using var process = Process.Start("dotnet", arguments);
    process.WaitForExit();
    return process.ExitCode == 0;
}
