<?xml version="1.0"?>
<ruleset name="redislock">
	<description>PSR-12, indented with tabs</description>
	<arg name="tab-width" value="4"/>
	<arg name="extensions" value="php"/>

	<rule ref="PSR12">
		<exclude name="Generic.WhiteSpace.DisallowTabIndent"/>
		<!-- declare(strict_types=1) directly follows the opening tag. -->
		<exclude name="PSR12.Files.FileHeader.SpacingAfterBlock"/>
	</rule>
	<rule ref="./RedisLock/Sniffs/Statements/WriteIfSniff.php"/>
	<rule ref="Generic.WhiteSpace.DisallowSpaceIndent"/>
	<rule ref="Generic.WhiteSpace.ScopeIndent">
		<properties>
			<property name="tabIndent" value="true"/>
		</properties>
	</rule>

	<!-- These two rules serve autoloading. Tests and scripts are not autoloaded. -->
	<rule ref="PSR1.Files.SideEffects">
		<exclude-pattern>*/(tests|bench|scripts|bin|examples)/*</exclude-pattern>
	</rule>
	<rule ref="PSR1.Classes.ClassDeclaration">
		<exclude-pattern>*/(tests|bench|scripts|bin|examples)/*</exclude-pattern>
	</rule>
</ruleset>
