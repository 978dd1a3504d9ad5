<?xml version="1.0" encoding="UTF-8"?>
<Server port="-1">
  <Service name="Catalina">
    <Connector address="127.0.0.1" port="${portal.port}" minSpareThreads="2"
               maxHttpHeaderSize="1048576" maxParameterCount="10000"/>
    <!-- Sessions expire within a second of their time, not within a minute. -->
    <Engine name="Catalina" defaultHost="localhost" backgroundProcessorDelay="1">
      <Host name="localhost" autoDeploy="false" deployOnStartup="false">
        <Context path="${portal.context}" docBase="${portal.webapp}" sessionCookieName="java${portal.port}">
          <Manager processExpiresFrequency="1"/>
          <JarScanner scanClassPath="false" scanManifest="false">
            <JarScanFilter pluggabilitySkip="gson*.jar" tldSkip="*.jar"/>
          </JarScanner>
        </Context>
      </Host>
    </Engine>
  </Service>
</Server>
