<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <crm_config/>
    <nodes/>
    <resources>
      <primitive id="fencing" class="stonith" type="fence_quorate">
        <instance_attributes id="fencing-options">
          <nvpair id="slow-device" name="pcmk_delay_base" value="node1:20s;node2:8s"/>
        </instance_attributes>
      </primitive>
      <primitive id="standby" class="ocf" provider="test" type="agent"/>
    </resources>
    <constraints>
      <rsc_location id="begins-on-node2" rsc="standby" node="node2" score="100"/>
    </constraints>
  </configuration>
  <status/>
</cib>
