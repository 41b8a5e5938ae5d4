using System.Text;
using Kvorum.Client;

namespace Kvorum.Fuzz;

/// <summary>An entry of service discovery is skipped, or gives addresses from which a caller can make URLs.</summary>
internal sealed class ServiceEntryTarget : FuzzTarget
{
    public override IEnumerable<byte[]> Seeds()
    {
        yield return Encoding.UTF8.GetBytes("""{"Op":0,"Addr":"10.0.0.5:8080","Metadata":{"a":[1]}}""");
        yield return Encoding.UTF8.GetBytes(
            """{"addr":"a_b.c:1","Urls":["http://a_b.c:1/","https://[fd00::5]:8443"]}""");
    }

    public override string Read(byte[] input)
    {
        var entry = EntryFormat.Instance.Deserialize(input);
        foreach (var url in entry.Urls.Select(url => url with { Scheme = url.Scheme ?? "http" }))
        {
            if (ServiceUrl.Parse(url.ToString()) != url)
            {
                throw new InvalidOperationException("An address is another after it was written and read.");
            }
        }

        return entry.Problem ?? $"{entry.Urls[0].Scheme ?? "no scheme"}, {Uri.CheckHostName(entry.Urls[0].Host)}";
    }
}
