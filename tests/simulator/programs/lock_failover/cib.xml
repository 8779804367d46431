<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="quick-start" name="dc-deadtime" value="3s"/>
        <nvpair id="stay-off" name="stonith-action" value="off"/>
      </cluster_property_set>
    </crm_config>
    <nodes/>
    <resources>
      <primitive id="fencing" class="stonith" type="fence_quorate">
        <instance_attributes id="fencing-options">
          <nvpair id="delays" name="pcmk_delay_base" value="node1:20s;node2:3s"/>
        </instance_attributes>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status/>
</cib>
