using System.Text.Json;
using Microsoft.Extensions.Configuration.Json;

namespace Kvorum.Client;

/// <summary>Parses a document with the parser of <c>AddJsonFile</c>, which only a provider can reach.</summary>
internal sealed class JsonSettings() : JsonStreamConfigurationProvider(new JsonStreamConfigurationSource())
{
    /// <param name="problem">
    /// Why the document is invalid. The parser's own messages are not used, because they quote the document.
    /// </param>
    /// <returns>Null if the document is invalid.</returns>
    public static IDictionary<string, string?>? Parse(Bytes document, out string problem)
    {
        problem = "";
        try
        {
            var parser = new JsonSettings();
            parser.Load(new ReadOnlyMemoryStream(document.Memory));
            return parser.Data;
        }
        catch (JsonException e)
        {
            problem = document.IsEmpty
                ? "it is empty"
                : $"it is not valid JSON at line {e.LineNumber + 1}, byte {e.BytePositionInLine + 1}";
        }
        catch (FormatException)
        {
            problem = "its root is not an object, or it has a name twice, ignoring case";
        }
        catch (Exception e) when (e is InvalidOperationException or ArgumentException)
        {
            problem = "it is not valid Unicode";
        }

        return null;
    }
}
