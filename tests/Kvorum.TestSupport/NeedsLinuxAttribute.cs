using System.Reflection;
using Xunit.v3;

namespace Kvorum.TestSupport;

/// <summary>Skips an assembly's tests on other systems. Its fixtures run earlier, and must do nothing there.</summary>
[AttributeUsage(AttributeTargets.Assembly)]
public sealed class NeedsLinuxAttribute(string reason) : BeforeAfterTestAttribute
{
    public string Reason => reason;

    public override void Before(MethodInfo methodUnderTest, IXunitTest test) =>
        Assert.SkipUnless(OperatingSystem.IsLinux(), $"Needs Linux: {Reason}.");
}
